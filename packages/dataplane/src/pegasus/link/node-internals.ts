import net from "node:net";
import { libc } from "../../linux/libc.ts";

/**
 * All of Pegasus' uses of private Node APIs. docs/decisions/0001-node.md lists them, and pegasus-socket.test.ts checks
 * each use on the running Node.
 */

const MSG_DONTWAIT = 0x40;

/** Reads into one shared buffer. `callback` returns false to pause; `socket.resume()` continues. */
export interface OnRead {
  readonly buffer: Uint8Array;
  callback(length: number, buffer: Uint8Array): boolean;
  /** The size of the next read, at most the size of the buffer. */
  nextBytes?(): number;
  /** Called before Node closes a socket whose two directions have ended. */
  onEnded?(fd: number): void;
}

/** Node's constructor options, and some that Node uses itself but does not document. */
interface SocketOptions extends net.SocketConstructorOpts {
  readonly destroy?: (this: net.Socket, error: Error | null, callback: (error?: Error | null) => void) => void;
  readonly pauseOnCreate?: boolean;
}

/** A socket on a bound, unconnected descriptor. It reads nothing until it is connected and resumed. */
export function socketFromFd(fd: number, onread: OnRead): net.Socket {
  const options: SocketOptions = { fd, pauseOnCreate: true, ...spliceOptions(onread) };
  return new net.Socket(options);
}

/** An unconnected socket. The kernel chooses its source address. */
export function plainSocket(onread: OnRead): net.Socket {
  return new net.Socket(spliceOptions(onread));
}

/** Makes an accepted, paused connection read through `onread` when it is resumed. */
export function adoptAccepted(accepted: net.Socket, onread: OnRead): net.Socket {
  const options = spliceOptions(onread);
  if (!setOnRead(accepted, options.onread)) throw new Error("this Node cannot read into one buffer: use Node 22 or 24");
  accepted.allowHalfOpen = true;
  accepted._destroy = options.destroy;
  return accepted;
}

/**
 * Makes an open socket read into one buffer, which saves an allocation for each read. If Node does not support that,
 * the socket keeps emitting `data`.
 */
export function readInto(socket: net.Socket, onread: OnRead): void {
  setOnRead(socket, onread);
}

/** Node's own option. It calls a function for the buffer of each read. */
interface NodeOnRead {
  readonly buffer: Uint8Array | (() => Uint8Array);
  readonly callback: OnRead["callback"];
}

const [kBuffer, kBufferGen, kBufferCb] = ["kBuffer", "kBufferGen", "kBufferCb"].map((name) =>
  Object.getOwnPropertySymbols(new net.Socket()).find(({ description }) => description === name),
);

/** Node offers `onread` only for sockets that it connects itself, so this sets the same private properties. */
function setOnRead(socket: net.Socket, { buffer, callback }: NodeOnRead): boolean {
  const inner = socket as unknown as Record<symbol, unknown> & {
    readonly _handle?: { useUserBuffer?(buffer: Uint8Array): void } | null;
  };
  if (kBuffer === undefined || kBufferGen === undefined || kBufferCb === undefined) return false;
  const first = typeof buffer === "function" ? buffer() : buffer;
  inner[kBuffer] = first;
  inner[kBufferGen] = first === buffer ? null : buffer;
  inner[kBufferCb] = callback;
  inner._handle?.useUserBuffer?.(first);
  return true;
}

function spliceOptions(
  onread: OnRead,
): Required<Pick<SocketOptions, "allowHalfOpen" | "destroy">> & { onread: NodeOnRead } {
  const nextBuffer = (): Uint8Array => onread.buffer.subarray(0, onread.nextBytes?.());
  return {
    allowHalfOpen: true,
    onread: { buffer: nextBuffer, callback: (length, buffer) => onread.callback(length, buffer) },
    destroy(error, callback) {
      if (error !== null) drainReceiveQueue(this, onread);
      else if (this.readableEnded && this.writableFinished) onread.onEnded?.(fdOf(this) ?? -1);
      net.Socket.prototype._destroy.call(this, error, callback);
    },
  };
}

/**
 * Reads what arrived before the other side reset the connection. Node closes the socket when a write fails, although the kernel
 * still has, for example, a server's early answer to an upload.
 */
function drainReceiveQueue(socket: net.Socket, { buffer, callback }: OnRead): void {
  const fd = fdOf(socket);
  if (fd === undefined) return;
  for (;;) {
    const length = Number(libc().recv(fd, buffer, buffer.length, MSG_DONTWAIT));
    if (length <= 0) return;
    callback(length, buffer);
  }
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
