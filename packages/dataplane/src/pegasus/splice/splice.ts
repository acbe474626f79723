import type { Socket } from "node:net";
import { buffers, keep, type PooledBuffer } from "../flows/buffer-pool.ts";
import type { Flow, FlowHandler } from "../flows/flow.ts";
import { type ResetCode, SENT_DATA_BYTES } from "../flows/frame.ts";
import * as TIMERS from "../flows/timers.ts";
import { adoptAccepted, fdOf, type OnRead } from "../link/node-internals.ts";
import type { EndpointWatch } from "../liveness/endpoint-watch.ts";
import type { WatchedConnection } from "../liveness/watched-connection.ts";
import { type DialTarget, ServerDial } from "./dial.ts";
import { closeWith, hasSentWithin, hasUnacknowledged, prepareLanSocket, resetSocket, wasReset } from "./lan-socket.ts";
import { type Limiter, Pacer } from "./limiter.ts";
import { ReceiveBuffer } from "./receive-buffer.ts";

/**
 * Copies bytes between a TCP socket and a flow. All sockets of a worker read into one buffer, and each read is copied
 * before the next read. An idle flow therefore needs no buffer, and a busy flow is read in large pieces.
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
  { readonly type: "accepted"; readonly socket: Socket } | ({ readonly type: "dial" } & DialTarget);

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
/** The maximum number of bytes to collect for a socket before they are written. */
const GATHER_BYTES = 256 * 1024;

const readBuffer = Buffer.allocUnsafeSlow(READ_BYTES);

/**
 * A worker holds many idle splices, so a splice uses few closures, and keeps no reference to its dial once it has
 * connected.
 */
export class Splice implements FlowHandler {
  readonly #flow: Flow;
  readonly #watcher: SpliceWatcher;
  readonly #limit: Limiter;
  readonly #endpoint: SpliceJob["endpoint"];
  /** Present while the splice connects. */
  #dial: ServerDial | undefined;
  /** Set when the state becomes `splicing`. */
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

  constructor({ end, flow, watcher, limit, endpoint }: SpliceJob) {
    this.#flow = flow;
    this.#watcher = watcher;
    this.#limit = limit;
    this.#endpoint = endpoint;
    this.#fromSocket = new Pacer(
      limit,
      (piece) => this.#passToFlow(piece),
      () => this.#passEnd(),
    );
    this.#state = "connecting";
    if (end.type === "dial") this.#dial = new ServerDial(end, this.#onRead(), (result) => this.#afterDial(result));
    else this.#start(adoptAccepted(end.socket, this.#onRead()));
    flow.attach(this);
  }

  /** Resets both the TCP connection and the flow. */
  resetBoth(code: ResetCode): void {
    if (this.#state === "finished") return;
    this.#flow.reset(code);
    this.#finish(code);
  }

  accepted(): void {
    this.#watcher.connected();
  }

  data(bytes: Buffer, giveBack = keep): void {
    this.#gather({ bytes, giveBack });
  }

  ended(isBroken: boolean): void {
    if (isBroken) this.#resetWhenRead(performance.now() + TIMERS.lastBytesMs);
    else this.#endSocket();
  }

  reset(code: ResetCode): void {
    this.#finish(code);
  }

  reported(): void {
    this.#watched?.afterReport();
  }

  writable(): void {
    this.#isFlowFull = false;
    this.#resumeIfClear();
  }

  #afterDial(result: Socket | ResetCode): void {
    if (typeof result === "string") {
      this.resetBoth(result);
      return;
    }
    this.#dial = undefined;
    prepareLanSocket(fdOf(result) ?? -1);
    this.#start(result);
    this.#flow.accept();
    this.#watcher.connected();
    this.#writeGathered();
    if (this.#hasFlowEnded) result.end();
  }

  #start(socket: Socket): void {
    this.#socket = socket;
    this.#state = "splicing";
    socket.on("error", () => this.#break());
    socket.on("end", () => this.#socketEnded());
    socket.on("close", () => this.#socketClosed());
    this.#watched = this.#endpoint?.watch.add(socket, this.#flow, this.#endpoint.host);
    this.#receiveBuffer = new ReceiveBuffer(socket, this.#limit.bitsPerSecond);
    socket.resume();
  }

  #onRead(): OnRead {
    return {
      buffer: readBuffer,
      nextBytes: () => {
        this.#nextReadBytes = this.#flow.readBytes ?? READ_BYTES;
        return this.#nextReadBytes;
      },
      callback: (length, buffer) => this.#read(length, buffer),
      onEnded: closeCleanly,
    };
  }

  #socketEnded(): void {
    if (wasReset(this.#socket)) {
      this.#socket.destroy(new Error("the other side reset the connection"));
      return;
    }
    this.#watched?.afterEnd();
    this.#fromSocket.end();
  }

  /** Passes on the bytes that were read. Returns false to pause the socket. The next read overwrites the buffer. */
  #read(length: number, buffer: Uint8Array): boolean {
    if (this.#state === "finished") return false;
    this.#watched?.afterRead();
    const piece = buffers.copy(buffer.subarray(0, length));
    this.#watcher.fromSocket(length);
    this.#receiveBuffer?.afterRead(length, this.#limit.bitsPerSecond);
    // At most one read waits for the limiter. The paused socket then slows the sender down through TCP.
    this.#fromSocket.push(piece);
    this.#isPaused = this.#fromSocket.waitingBytes > 0 || this.#isFlowFull;
    return !this.#isPaused;
  }

  #passToFlow({ bytes, giveBack }: PooledBuffer): void {
    this.#isFlowFull = !this.#flow.write(bytes, giveBack);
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
    for (const { bytes } of this.#gathered) this.#flow.consume(bytes.length);
    this.#gathered = [];
    this.#gatheredBytes = 0;
    // FIN was already sent. Delay the reset, so that the other side can read the last bytes.
    if (this.#fromSocket.hasEnded) setTimeout(() => this.resetBoth("cancelled"), TIMERS.lastBytesMs).unref();
    this.#fromSocket.end();
    this.#finishIfBroken();
  }

  /** Finishes a broken connection when its last bytes are passed on and the other side has ended. */
  #finishIfBroken(): void {
    if (this.#isBroken && this.#hasFlowEnded && this.#fromSocket.waitingBytes === 0) this.#finish("cancelled");
  }

  #passEnd(): void {
    this.#flow.end(this.#isBroken);
    this.#finishIfBroken();
  }

  #socketClosed(): void {
    if (this.#state === "finished" || this.#isBroken) return;
    // Both directions ended and the kernel has accepted all data. Otherwise, the socket was closed early.
    if (this.#hasFlowEnded && this.#socket.readableEnded) this.#finish(undefined);
    else this.resetBoth("cancelled");
  }

  /** Collects the data of one turn of the event loop into one write. */
  #gather(piece: PooledBuffer): void {
    if (this.#state === "finished") return;
    if (this.#isBroken) {
      this.#flow.consume(piece.bytes.length);
      return;
    }
    this.#gathered.push(piece);
    this.#gatheredBytes += piece.bytes.length;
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
      this.#flow.consume(bytes);
      if (!error && this.#state !== "finished") this.#watcher.toSocket(bytes);
    };
    this.#watched?.beforeWrite();
    this.#socket.cork();
    for (const [at, piece] of pieces.entries())
      this.#socket.write(piece.bytes, at === pieces.length - 1 ? written : undefined);
    this.#socket.uncork();
  }

  /** Resets the connection as soon as the other side has received all earlier data. */
  #resetWhenRead(untilMs: number): void {
    if (this.#state === "finished") return;
    this.#writeGathered();
    const isWaiting =
      this.#state === "connecting"
        ? this.#gatheredBytes > 0
        : this.#socket.writableLength > 0 || hasUnacknowledged(this.#socket);
    if (isWaiting && performance.now() < untilMs)
      setTimeout(() => this.#resetWhenRead(untilMs), TIMERS.lastBytesPollMs);
    else if (this.#state === "splicing" && hasSentWithin(this.#socket, TIMERS.lastBytesReadMs))
      setTimeout(() => this.resetBoth("cancelled"), TIMERS.lastBytesReadMs);
    else this.resetBoth("cancelled");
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
    if (this.#watched !== undefined) this.#endpoint?.watch.remove(this.#watched);
    this.#watched = undefined;
  }

  #finish(reason: ResetCode | undefined): void {
    if (this.#state === "finished") return;
    this.#state = "finished";
    this.#stopWatching();
    this.#gathered = [];
    this.#fromSocket.cancel();
    if (this.#dial !== undefined) this.#dial.cancel();
    // An error has already destroyed the socket. Resetting it would emit another error.
    else if (reason !== undefined && !this.#socket.destroyed) resetSocket(this.#socket);
    this.#watcher.finished(reason);
  }
}

const closeCleanly = (fd: number): void => closeWith(fd, "end_of_stream");
