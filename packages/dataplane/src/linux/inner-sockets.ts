import koffi from "koffi";
import { lastError, libc, SOCK_CLOEXEC, SOCK_NONBLOCK, SOCK_STREAM, SocketError } from "./libc.ts";

/**
 * TCP sockets of the inner namespace, for a worker. A socket belongs to the namespace of the thread that creates it. A worker
 * starts inside and moves only its main thread to the host, so libuv's pool creates these sockets.
 */

type Take = (socket: number | SocketError) => void;

interface Stock {
  readonly spare: number[];
  readonly waiting: Take[];
  /** Sockets that the pool is creating. */
  ordered: number;
}

/** Sockets are ordered this many at a time, so that the pool's thread wakes up rarely. */
const BATCH = 16;
/** The most calls for which koffi can keep memory. It maps and unmaps that of each further one, which costs more than the call. */
const MAX_ORDERED = 2 * BATCH;
const DOMAIN = { 4: 2, 6: 10 } as const;
const TYPE = SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC;
const stocks: Readonly<Record<4 | 6, Stock>> = {
  4: { spare: [], waiting: [], ordered: 0 },
  6: { spare: [], waiting: [], ordered: 0 },
};

/** Call it before the first use of the C library. */
export function reserveCallMemory(): void {
  koffi.config({ resident_async_pools: MAX_ORDERED });
}

/** Starts the pool's threads in this thread's namespace. It keeps no socket, because one of root's could not share a port. */
export function startPool(): Promise<void> {
  return new Promise((resolve) =>
    libc().socket.async(DOMAIN[4], TYPE, 0, (_error: unknown, fd: number) => {
      libc().close(fd);
      resolve();
    }),
  );
}

/** Calls `take` once with a new non-blocking socket or the error, at once if a spare one exists. */
export function takeInnerSocket(family: 4 | 6, take: Take): void {
  const stock = stocks[family];
  const fd = stock.spare.pop();
  if (fd === undefined) stock.waiting.push(take);
  orderIfDue(family);
  if (fd !== undefined) take(fd);
}

/** Like {@link takeInnerSocket}. @throws SocketError */
export function innerSocket(family: 4 | 6): Promise<number> {
  return new Promise((resolve, reject) =>
    takeInnerSocket(family, (socket) => (socket instanceof SocketError ? reject(socket) : resolve(socket))),
  );
}

function orderIfDue(family: 4 | 6): void {
  const stock = stocks[family];
  if (stock.ordered + BATCH > MAX_ORDERED || stock.spare.length + stock.ordered - stock.waiting.length >= BATCH) return;
  stock.ordered += BATCH;
  const deliver = (_error: unknown, fd: number): void => {
    stock.ordered -= 1;
    const take = stock.waiting.shift();
    if (take !== undefined) take(fd >= 0 ? fd : failureOf(family));
    else if (fd >= 0) stock.spare.push(fd);
    if (stock.waiting.length > 0) orderIfDue(family);
  };
  for (let count = 0; count < BATCH; count += 1) libc().socket.async(DOMAIN[family], TYPE, 0, deliver);
}

/** errno belongs to the pool's thread, so this one repeats the call to learn it. */
function failureOf(family: 4 | 6): SocketError {
  const fd = libc().socket(DOMAIN[family], TYPE, 0);
  const error = lastError("socket", `IPv${family}`);
  if (fd >= 0) libc().close(fd);
  return error;
}
