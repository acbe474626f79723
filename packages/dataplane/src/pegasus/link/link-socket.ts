import type { Server, Socket } from "node:net";
import { useBbr } from "../../base/linux/bbr.ts";
import { libc, SOCK_CLOEXEC, SOCK_NONBLOCK, SOCK_STREAM, SOL_SOCKET } from "../../base/linux/libc.ts";
import * as TIMERS from "../flows/timers.ts";
import { handleOf, isHandle, type SocketHandle, unconnectedSocket } from "./node-internals.ts";

/**
 * A single TCP connection fills a long path only with buffers far above the host's limits, and only a privileged
 * process may exceed those limits. So a worker lends each socket to its parent, which enlarges the buffers. That
 * happens before the socket connects, because the handshake fixes the largest window.
 */

/** The kernel doubles this value, and uses the memory only for queued bytes. */
const BUFFER_BYTES = 32 * 1024 * 1024;
const SO_SNDBUFFORCE = 32;
const SO_RCVBUFFORCE = 33;
const AF = { 4: 2, 6: 10 } as const;

let lend: ((handle: SocketHandle) => boolean) | undefined;
const waiting: (() => void)[] = [];

/**
 * Called in a worker, to set how sockets are lent.
 * @param send passes a socket to the parent, and returns false if there is no parent.
 */
export function lendSocketsBy(send: (handle: SocketHandle) => boolean): void {
  lend = send;
}

/** Called in a worker when the parent has answered for the oldest lent socket. */
export function socketReturned(): void {
  waiting.shift()?.();
}

/** Called in the parent, to enlarge a lent socket's buffers. Without CAP_NET_ADMIN, the buffers stay unchanged. */
export function forceBuffers(handle: unknown): void {
  if (!isHandle(handle)) return;
  const size = new Uint8Array(Int32Array.of(BUFFER_BYTES).buffer);
  for (const name of [SO_SNDBUFFORCE, SO_RCVBUFFORCE]) libc().setsockopt(handle.fd, SOL_SOCKET, name, size, 4);
  handle.close();
}

/**
 * Selects BBR. Resolves when the parent has enlarged the buffers, or after a timeout. Accepted connections inherit both
 * settings from a listener.
 */
export function enlargeBuffers(socket: Socket | Server): Promise<void> {
  const handle = handleOf(socket);
  if (handle !== undefined) useBbr(handle.fd);
  if (handle === undefined || lend?.(handle) !== true) return Promise.resolve();
  return new Promise((resolve) => {
    waiting.push(resolve);
    setTimeout(resolve, TIMERS.linkSocketWaitMs).unref();
  });
}

/** An unconnected socket with large buffers. Undefined if the kernel lacks the family, or has no descriptor left. */
export async function linkSocket(family: 4 | 6): Promise<Socket | undefined> {
  const fd = libc().socket(AF[family], SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  const socket = fd < 0 ? undefined : unconnectedSocket(fd);
  if (socket !== undefined) await enlargeBuffers(socket);
  return socket;
}
