import type { Server, Socket } from "node:net";
import { useBbr } from "../../linux/bbr.ts";
import { libc, SOCK_CLOEXEC, SOCK_NONBLOCK, SOCK_STREAM, SOL_SOCKET } from "../../linux/libc.ts";
import * as TIMERS from "../flows/timers.ts";
import { handleOf, isHandle, type SocketHandle, unconnectedSocket } from "./node-internals.ts";

/**
 * One TCP connection fills a long line only with buffers far above the host's limits, and only a privileged process may
 * exceed those. So a worker lends each socket to its parent before it connects: the handshake fixes the largest window.
 */

/** The kernel doubles it, and uses the memory only for bytes that wait. */
const BUFFER_BYTES = 32 * 1024 * 1024;
const SO_SNDBUFFORCE = 32;
const SO_RCVBUFFORCE = 33;
const AF = { 4: 2, 6: 10 } as const;

let lend: ((handle: SocketHandle) => boolean) | undefined;
const waiting: (() => void)[] = [];

/** In a worker. @param send passes a socket to the parent, and returns false if there is none. */
export function lendSocketsBy(send: (handle: SocketHandle) => boolean): void {
  lend = send;
}

/** In a worker: the parent has answered for the oldest socket. */
export function socketReturned(): void {
  waiting.shift()?.();
}

/** In the parent. Without CAP_NET_ADMIN, the socket keeps its buffers. */
export function forceBuffers(handle: unknown): void {
  if (!isHandle(handle)) return;
  const size = new Uint8Array(Int32Array.of(BUFFER_BYTES).buffer);
  for (const name of [SO_SNDBUFFORCE, SO_RCVBUFFORCE]) libc().setsockopt(handle.fd, SOL_SOCKET, name, size, 4);
  handle.close();
}

/** Selects BBR. Resolves when the parent has enlarged the buffers, or does not answer. A listener passes both on. */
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
