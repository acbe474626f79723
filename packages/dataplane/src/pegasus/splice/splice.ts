import type { Socket } from "node:net";
import { libc, type SocketError } from "../../linux/libc.ts";
import { buffers, keep, type PooledBuffer } from "../flows/buffer-pool.ts";
import type { Flow, FlowHandler } from "../flows/flow.ts";
import { type ResetCode, SENT_DATA_BYTES } from "../flows/frame.ts";
import * as TIMERS from "../flows/timers.ts";
import { adoptAccepted, fdOf, type OnRead, plainSocket, socketFromFd } from "../link/node-internals.ts";
import type { EndpointWatch } from "../liveness/endpoint-watch.ts";
import type { WatchedConnection } from "../liveness/watched-connection.ts";
import { closeWith, hasUnacknowledged, prepareLanSocket, resetSocket, wasReset } from "./lan-socket.ts";
import { type Limiter, Pacer } from "./limiter.ts";
import { ReceiveBuffer } from "./receive-buffer.ts";

/**
 * Copies bytes between a TCP socket and a flow. All sockets of a worker read into one buffer, and each read is copied
 * before the next one. An idle flow therefore needs no buffer, and a busy one is read in large pieces.
 */

export interface SpliceJob {
  readonly end: SpliceEnd;
  readonly flow: Flow;
  readonly watcher: SpliceWatcher;
  /** Limits how fast the splice reads the socket. Each host limits the bytes that enter its links. */
  readonly limit: Limiter;
  /** Checks whether the client or server with this address still answers. */
  readonly endpoint?: { readonly watch: EndpointWatch<Socket>; readonly host: bigint };
}

export type SpliceEnd =
  /** An accepted, paused socket that nothing has read from. Its TCP options come from its listener. */
  | { readonly type: "accepted"; readonly socket: Socket }
  | {
      readonly type: "dial";
      readonly host: string;
      readonly port: number;
      readonly timeoutMs: number;
      /** If a source is taken, the splice tries the next one. Absent: the kernel chooses the source. */
      readonly sources?: readonly DialSource[];
      /** Sets the options of a source's socket before it connects. */
      readonly prepare?: (fd: number) => void;
    };

/** Creates a socket and passes on its descriptor. */
export type DialSource = (take: (socket: number | SocketError) => void) => void;

export interface SpliceWatcher {
  /** The connection to the destination is established. */
  connected(): void;
  /** Bytes read from the socket. */
  fromSocket(bytes: number): void;
  /** Bytes that the kernel accepted for the socket. */
  toSocket(bytes: number): void;
  /**
   * Called once, when the flow was reset for this reason, or both directions ended (`undefined`). No other call
   * follows.
   */
  finished(reason: ResetCode | undefined): void;
}

/** One read fills one write of a link. */
const READ_BYTES = 4 * SENT_DATA_BYTES;
/** The most bytes to collect for a socket before they are written. */
const GATHER_BYTES = 256 * 1024;

type DialEnd = Extract<SpliceEnd, { type: "dial" }>;

/** Errors of a source port that another connection to the same destination still uses, or that is privileged. */
const SOURCE_TAKEN: ReadonlySet<string> = new Set(["EADDRINUSE", "EADDRNOTAVAIL", "EACCES"]);

const readBuffer = Buffer.allocUnsafeSlow(READ_BYTES);

export class Splice {
  /** Handles the events of the flow. */
  readonly handler: FlowHandler;
  readonly #job: SpliceJob;
  /** The constructor sets it. */
  #socket!: Socket;
  readonly #fromSocket: Pacer;
  #gathered: PooledBuffer[] = [];
  #gatheredBytes = 0;
  #isWriteDue = false;
  /** The flow accepts no more bytes until it calls `writable`. */
  #isFlowFull = false;
  #hasFlowEnded = false;
  /** The connection was reset. Its earlier data is still delivered, and data for it is dropped. */
  #isBroken = false;
  /** Undefined until the socket is connected. */
  #receiveBuffer: ReceiveBuffer | undefined;
  #watched: WatchedConnection<Socket> | undefined;
  #isPaused = false;
  #nextReadBytes = READ_BYTES;
  #state: "connecting" | "splicing" | "finished";

  constructor(job: SpliceJob) {
    this.#job = job;
    const { flow, limit } = job;
    this.#fromSocket = new Pacer(
      limit,
      (piece) => this.#passToFlow(piece),
      () => this.#passEnd(),
    );
    this.#state = job.end.type === "dial" ? "connecting" : "splicing";
    if (job.end.type === "dial") this.#dial(job.end, 0);
    else {
      this.#socket = this.#watch(adoptAccepted(job.end.socket, this.#onRead()));
      this.#startReading();
    }
    this.handler = this.#flowHandler();
    flow.attach(this.handler);
  }

  /** Resets both the TCP connection and the flow. */
  reset(code: ResetCode): void {
    if (this.#state === "finished") return;
    this.#job.flow.reset(code);
    this.#finish(code);
  }

  /** Connects from source number `at`, or from the next one if that is taken. */
  #dial(end: DialEnd, at: number): void {
    const dialNext = ({ code = "" }: { readonly code?: string | undefined }): boolean => {
      const isDue = SOURCE_TAKEN.has(code) && at + 1 < (end.sources?.length ?? 0) && this.#state === "connecting";
      if (isDue) this.#dial(end, at + 1);
      return isDue;
    };
    const connect = (unwatched: Socket): void => {
      const socket = this.#watch(unwatched, dialNext);
      this.#socket = socket;
      socket.setTimeout(end.timeoutMs, () => this.reset("connect_timeout"));
      socket.once("connect", () => this.#connected(socket));
      socket.connect({ host: end.host, port: end.port });
    };
    const source = end.sources?.[at];
    if (source === undefined) connect(plainSocket(this.#onRead()));
    source?.((socket) => {
      if (typeof socket !== "number") {
        // Report it like a failed connect, after the caller has received the splice.
        if (!dialNext(socket)) setImmediate(() => this.reset("connect_failed"));
      } else if (this.#state === "connecting") {
        end.prepare?.(socket);
        connect(socketFromFd(socket, this.#onRead()));
      } else libc().close(socket);
    });
    // It stands in until the source has a socket.
    this.#socket ??= plainSocket(this.#onRead());
  }

  #connected(socket: Socket): void {
    if (this.#state !== "connecting") return;
    socket.setTimeout(0);
    this.#state = "splicing";
    this.#job.flow.accept();
    this.#job.watcher.connected();
    prepareLanSocket(fdOf(socket) ?? -1);
    this.#startReading();
    this.#writeGathered();
    if (this.#hasFlowEnded) socket.end();
  }

  #startReading(): void {
    const { endpoint, flow } = this.#job;
    this.#watched = endpoint?.watch.add(this.#socket, flow, endpoint.host);
    this.#receiveBuffer = new ReceiveBuffer(this.#socket, this.#job.limit.bitsPerSecond);
    this.#socket.resume();
  }

  #onRead(): OnRead {
    return {
      buffer: readBuffer,
      nextBytes: () => {
        this.#nextReadBytes = this.#job.flow.readBytes ?? READ_BYTES;
        return this.#nextReadBytes;
      },
      callback: (length, buffer) => this.#read(length, buffer),
      onEnded: closeCleanly,
    };
  }

  /**
   * Watches a socket for errors and its end. If `recover` returns true, it has replaced the socket, whose close is then
   * ignored.
   */
  #watch(socket: Socket, recover?: (error: NodeJS.ErrnoException) => boolean): Socket {
    let isOurs = true;
    socket.on("error", (error: NodeJS.ErrnoException) => {
      isOurs = recover?.(error) !== true;
      if (!isOurs) return;
      if (this.#state === "connecting") this.reset(connectCodeOf(error));
      else this.#break();
    });
    socket.on("end", () => {
      if (wasReset(socket)) {
        socket.destroy(new Error("the other side reset the connection"));
        return;
      }
      this.#watched?.afterEnd();
      this.#fromSocket.end();
    });
    socket.on("close", () => {
      if (isOurs) this.#socketClosed();
    });
    return socket;
  }

  /** Passes on what was read. Returns false to pause the socket. The next read overwrites the buffer. */
  #read(length: number, buffer: Uint8Array): boolean {
    if (this.#state === "finished") return false;
    this.#watched?.afterRead();
    const piece = buffers.copy(buffer.subarray(0, length));
    this.#job.watcher.fromSocket(length);
    this.#receiveBuffer?.afterRead(length, this.#job.limit.bitsPerSecond);
    // At most one read waits for the limiter. The paused socket then slows the sender down through TCP.
    this.#fromSocket.push(piece);
    this.#isPaused = this.#fromSocket.waitingBytes > 0 || this.#isFlowFull;
    return !this.#isPaused;
  }

  #passToFlow({ bytes, giveBack }: PooledBuffer): void {
    this.#isFlowFull = !this.#job.flow.write(bytes, giveBack);
    if (!this.#isFlowFull) this.#resumeIfClear();
  }

  #resumeIfClear(): void {
    if (this.#state !== "splicing" || this.#fromSocket.waitingBytes > 0) return;
    if (this.#isPaused) {
      this.#watched?.beforeResume();
      this.#receiveBuffer?.beforeResume(this.#nextReadBytes);
    }
    this.#isPaused = false;
    this.#socket.resume();
  }

  #break(): void {
    this.#isBroken = true;
    this.#stopWatching();
    for (const { bytes } of this.#gathered) this.#job.flow.consume(bytes.length);
    this.#gathered = [];
    this.#gatheredBytes = 0;
    // FIN was already sent. Delay the reset, so that the other side can read the last bytes.
    if (this.#fromSocket.hasEnded) setTimeout(() => this.reset("cancelled"), TIMERS.lastBytesMs).unref();
    this.#fromSocket.end();
    this.#finishIfBroken();
  }

  /** Finishes a broken connection when its last bytes are passed on and the other side has ended. */
  #finishIfBroken(): void {
    if (this.#isBroken && this.#hasFlowEnded && this.#fromSocket.waitingBytes === 0) this.#finish("cancelled");
  }

  #passEnd(): void {
    this.#job.flow.end(this.#isBroken);
    this.#finishIfBroken();
  }

  #socketClosed(): void {
    if (this.#state === "finished" || this.#isBroken) return;
    // Both directions ended and the kernel has accepted all data. Otherwise, the socket was closed early.
    if (this.#hasFlowEnded && this.#socket.readableEnded) this.#finish(undefined);
    else this.reset("cancelled");
  }

  #flowHandler(): FlowHandler {
    return {
      accepted: () => this.#job.watcher.connected(),
      data: (bytes, giveBack = keep) => this.#gather({ bytes, giveBack }),
      ended: (isBroken) => {
        if (isBroken) this.#resetWhenRead(performance.now() + TIMERS.lastBytesMs);
        else this.#endSocket();
      },
      reset: (code) => this.#finish(code),
      reported: () => this.#watched?.afterReport(),
      writable: () => {
        this.#isFlowFull = false;
        this.#resumeIfClear();
      },
    };
  }

  /** Collects the data of one turn of the event loop into one write. */
  #gather(piece: PooledBuffer): void {
    if (this.#state === "finished") return;
    if (this.#isBroken) {
      this.#job.flow.consume(piece.bytes.length);
      return;
    }
    this.#gathered.push(piece);
    this.#gatheredBytes += piece.bytes.length;
    // Keep all data until a socket is connected: the next source address needs another socket.
    if (this.#state === "connecting") return;
    if (this.#gatheredBytes >= GATHER_BYTES) this.#writeGathered();
    else if (!this.#isWriteDue) {
      this.#isWriteDue = true;
      setImmediate(() => {
        this.#isWriteDue = false;
        this.#writeGathered();
      });
    }
  }

  #writeGathered(): void {
    const pieces = this.#gathered;
    const bytes = this.#gatheredBytes;
    if (this.#state !== "splicing" || bytes === 0) return;
    this.#gathered = [];
    this.#gatheredBytes = 0;
    const written = (error?: Error | null) => {
      for (const { giveBack } of pieces) giveBack();
      this.#job.flow.consume(bytes);
      if (!error && this.#state !== "finished") this.#job.watcher.toSocket(bytes);
    };
    this.#watched?.beforeWrite();
    this.#socket.cork();
    for (const [at, piece] of pieces.entries())
      this.#socket.write(piece.bytes, at === pieces.length - 1 ? written : undefined);
    this.#socket.uncork();
  }

  /** Resets the connection as soon as the other side has everything that was sent before. */
  #resetWhenRead(untilMs: number): void {
    if (this.#state === "finished") return;
    this.#writeGathered();
    const isWaiting =
      this.#state === "connecting"
        ? this.#gatheredBytes > 0
        : this.#socket.writableLength > 0 || hasUnacknowledged(this.#socket);
    if (isWaiting && performance.now() < untilMs)
      setTimeout(() => this.#resetWhenRead(untilMs), TIMERS.lastBytesPollMs);
    else if (this.#socket.bytesWritten > 0) setTimeout(() => this.reset("cancelled"), TIMERS.lastBytesReadMs);
    else this.reset("cancelled");
  }

  #endSocket(): void {
    if (this.#state === "finished") return;
    this.#hasFlowEnded = true;
    this.#finishIfBroken();
    if (this.#state !== "splicing" || this.#isBroken) return;
    this.#writeGathered();
    this.#watched?.beforeWrite();
    this.#socket.end();
  }

  #stopWatching(): void {
    if (this.#watched !== undefined) this.#job.endpoint?.watch.remove(this.#watched);
    this.#watched = undefined;
  }

  #finish(reason: ResetCode | undefined): void {
    if (this.#state === "finished") return;
    const wasConnecting = this.#state === "connecting";
    this.#state = "finished";
    this.#stopWatching();
    this.#gathered = [];
    this.#fromSocket.cancel();
    if (wasConnecting) this.#socket.destroy();
    // An error has already destroyed the socket. Resetting it would emit another error.
    else if (reason !== undefined && !this.#socket.destroyed) resetSocket(this.#socket);
    this.#job.watcher.finished(reason);
  }
}

const closeCleanly = (fd: number): void => closeWith(fd, "end_of_stream");

function connectCodeOf(error: NodeJS.ErrnoException): ResetCode {
  switch (error.code) {
    case "ECONNREFUSED":
      return "connect_refused";
    case "ETIMEDOUT":
      return "connect_timeout";
    case "ENETUNREACH":
    case "EHOSTUNREACH":
    // A router of IPv6 has answered "administratively prohibited".
    case "EACCES":
      return "connect_unreachable";
  }
  return "connect_failed";
}
