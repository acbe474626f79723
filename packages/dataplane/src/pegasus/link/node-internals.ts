import net from "node:net";

/**
 * All of Pegasus' uses of private Node APIs. docs/internals/decisions/0001-node.md lists them, and pegasus-socket.test.ts checks
 * each use on the running Node.
 */

/** Reads into one shared buffer. `callback` returns false to pause; `socket.resume()` continues. */
export interface OnRead {
  readonly buffer: Uint8Array;
  callback(length: number, buffer: Uint8Array): boolean;
}

/** Node's constructor options, and one that Node uses itself but does not document. */
interface SocketOptions extends net.SocketConstructorOpts {
  readonly pauseOnCreate?: boolean;
}

const socketSymbol = (name: string): symbol | undefined =>
  Object.getOwnPropertySymbols(new net.Socket()).find(({ description }) => description === name);
const kBuffer = socketSymbol("kBuffer");
const kBufferCb = socketSymbol("kBufferCb");

/**
 * Makes an open socket read into one buffer, which saves an allocation for each read. Node offers `onread` only for
 * sockets that it connects itself, so this sets the same private properties. If Node lacks them, the socket keeps
 * emitting `data`.
 */
export function readInto(socket: net.Socket, { buffer, callback }: OnRead): void {
  const inner = socket as unknown as Record<symbol, unknown> & {
    readonly _handle?: { useUserBuffer?(buffer: Uint8Array): void } | null;
  };
  if (kBuffer === undefined || kBufferCb === undefined) return;
  inner[kBuffer] = buffer;
  inner[kBufferCb] = callback;
  inner._handle?.useUserBuffer?.(buffer);
}

/** The socket's file descriptor. Undefined if the socket is closed or runs over a stream. */
export function fdOf(socket: net.Socket): number | undefined {
  const handle = (socket as unknown as { _handle?: { fd?: number } | null })._handle;
  const fd = handle?.fd;
  return fd !== undefined && fd >= 0 ? fd : undefined;
}

/**
 * Node's internal handle of a socket. Node can pass a handle to another process without reading from the socket or
 * closing it.
 */
export interface SocketHandle {
  readonly fd: number;
  close(): void;
}

export function isHandle(value: unknown): value is SocketHandle {
  const { fd, close } = (value ?? {}) as Partial<SocketHandle>;
  return typeof fd === "number" && typeof close === "function";
}

export function handleOf(socket: net.Socket | net.Server): SocketHandle | undefined {
  return (socket as unknown as { _handle?: SocketHandle | null })._handle ?? undefined;
}

export function unconnectedSocket(fd: number): net.Socket {
  const options: SocketOptions = { fd, pauseOnCreate: true };
  return new net.Socket(options);
}
