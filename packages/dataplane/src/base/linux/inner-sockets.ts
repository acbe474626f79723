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
  /** The number of sockets that the pool is creating. */
  ordered: number;
}

/** The number of sockets to request at once, so that the pool's thread rarely wakes up. */
const BATCH = 16;
/**
 * The maximum number of calls for which koffi can keep memory. For each further call it maps and unmaps memory, which
 * costs more than the call itself.
 */
const MAX_ORDERED = 2 * BATCH;
const DOMAIN = { 4: 2, 6: 10 } as const;
const TYPE = SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC;
const stocks: Readonly<Record<4 | 6, Stock>> = {
  4: { spare: [], waiting: [], ordered: 0 },
  6: { spare: [], waiting: [], ordered: 0 },
};

/** Reserves koffi's memory for asynchronous calls. Call it before the first use of the C library. */
export function reserveCallMemory(): void {
  koffi.config({ resident_async_pools: MAX_ORDERED });
}

/**
 * Starts the pool's threads in this thread's namespace. It closes its socket, because a socket created by root could
 * not share a port.
 */
export function startPool(): Promise<void> {
  return new Promise((resolve) =>
    libc().socket.async(DOMAIN[4], TYPE, 0, (_error: unknown, fd: number) => {
      libc().close(fd);
      resolve();
    }),
  );
}

/** Calls `take` once with a new non-blocking socket or an error. The call is immediate if a spare socket exists. */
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

/** Repeats the failed call on this thread to get its errno, which is local to the pool's thread. */
function failureOf(family: 4 | 6): SocketError {
  const fd = libc().socket(DOMAIN[family], TYPE, 0);
  const error = lastError("socket", `IPv${family}`);
  if (fd >= 0) libc().close(fd);
  return error;
}
