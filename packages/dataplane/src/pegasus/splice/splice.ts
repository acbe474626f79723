import { libc, SocketError } from "../../linux/libc.ts";
import { keep, type PooledBuffer } from "../flows/buffer-pool.ts";
import type { Flow, FlowHandler } from "../flows/flow.ts";
import { type ResetCode, SENT_DATA_BYTES } from "../flows/frame.ts";
import * as TIMERS from "../flows/timers.ts";
import type { EndpointWatch } from "../liveness/endpoint-watch.ts";
import type { WatchedConnection } from "../liveness/watched-connection.ts";
import { type DialHandler, type DialTarget, ServerDial } from "./dial.ts";
import { closeSocket, hasSentWithin, hasUnacknowledged, prepareLanSocket, resetSocket } from "./lan-socket.ts";
import { type Limiter, Pacer } from "./limiter.ts";
import { EVENTS, type Polled, watchDescriptor } from "./poller.ts";
import { ReceiveBuffer } from "./receive-buffer.ts";
import { readPiece, writePieces } from "./socket-io.ts";

/** Copies bytes between a flow and the bare descriptor of a TCP socket. An idle splice holds no buffer. */

export interface SpliceJob {
  readonly end: SpliceEnd;
  readonly flow: Flow;
  readonly watcher: SpliceWatcher;
  /** Limits how fast the splice reads the socket. Each host limits the bytes that enter its links. */
  readonly limit: Limiter;
  /** Checks whether the client or server with this address still answers. */
  readonly endpoint?: { readonly watch: EndpointWatch<number>; readonly host: bigint };
}

export type SpliceEnd =
  /** The non-blocking descriptor of an accepted connection. Its TCP options come from its listener. */
  { readonly type: "accepted"; readonly fd: number } | ({ readonly type: "dial" } & DialTarget);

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

const SHUT_WR = 1;
const NO_DESCRIPTOR = -1;

/** The splices that have work at the end of this turn of the event loop. */
let due: Splice[] = [];

export class Splice implements FlowHandler, DialHandler, Polled {
  readonly #flow: Flow;
  readonly #watcher: SpliceWatcher;
  readonly #limit: Limiter;
  readonly #endpoint: SpliceJob["endpoint"];
  /** Present while the splice connects. */
  #dial: ServerDial | undefined;
  /** Valid only in the state `splicing`. Once a descriptor is closed, its number belongs to the next connection. */
  #fd = NO_DESCRIPTOR;
  /** `broken`: the connection was reset. Its earlier data is still delivered, and data for it is dropped. */
  #state: "connecting" | "splicing" | "broken" | "finished" = "connecting";
  readonly #fromSocket: Pacer;
  /** The bytes that the kernel has not accepted yet. */
  #unwritten: PooledBuffer[] = [];
  #unwrittenBytes = 0;
  #hasWritten = false;
  #isDue = false;
  /** The kernel accepts no more bytes until it reports the socket as writable. */
  #isSocketFull = false;
  /** Whether the socket may have something to read, and whether a short read fails to prove that it has nothing more. */
  #isReadable = false;
  #mustReadToEnd = false;
  #hasSocketEnded = false;
  #hasSentFin = false;
  /** The flow accepts no more bytes until it calls `writable`. */
  #isFlowFull = false;
  #hasFlowEnded = false;
  /** Undefined until the socket is connected. */
  #receiveBuffer: ReceiveBuffer | undefined;
  #watched: WatchedConnection<number> | undefined;
  #isPaused = false;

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
    if (end.type === "dial") this.#dial = new ServerDial(end, this);
    else this.#start(end.fd);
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

  /** Collects the data of one turn of the event loop, so that it leaves in few packets. */
  data(bytes: Buffer, giveBack = keep): void {
    if (this.#state === "finished") return;
    if (this.#state === "broken") {
      this.#flow.consume(bytes.length);
      return;
    }
    this.#unwritten.push({ bytes, giveBack });
    this.#unwrittenBytes += bytes.length;
    if (this.#unwrittenBytes >= GATHER_BYTES) this.#write();
    else this.#continueSoon();
  }

  ended(isBroken: boolean): void {
    if (isBroken) {
      this.#resetWhenRead(performance.now() + TIMERS.lastBytesMs);
      return;
    }
    this.#hasFlowEnded = true;
    this.#finishIfBroken();
    this.#continueSoon();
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

  dialled(fd: number, events: number, wasReset: boolean): void {
    this.#dial = undefined;
    prepareLanSocket(fd);
    this.#start(fd);
    this.#flow.accept();
    this.#watcher.connected();
    if (wasReset) this.#break();
    else this.ready(events);
  }

  dialFailed(code: ResetCode): void {
    this.resetBoth(code);
  }

  ready(events: number): void {
    if ((events & (EVENTS.writable | EVENTS.broken)) !== 0) this.#isSocketFull = false;
    if ((events & ~EVENTS.writable) !== 0) this.#isReadable = true;
    if ((events & (EVENTS.urgent | EVENTS.ended | EVENTS.broken)) !== 0) this.#mustReadToEnd = true;
    this.#continue();
  }

  #start(fd: number): void {
    this.#fd = fd;
    this.#state = "splicing";
    this.#watched = this.#endpoint?.watch.add(fd, this.#flow, this.#endpoint.host);
    this.#receiveBuffer = new ReceiveBuffer(fd, this.#limit.bitsPerSecond);
    try {
      watchDescriptor(fd, this);
    } catch (error) {
      if (!(error instanceof SocketError)) throw error;
      setImmediate(() => this.resetBoth("cancelled"));
    }
  }

  #continueSoon(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    if (due.push(this) === 1) setImmediate(Splice.#continueAll);
  }

  static #continueAll(): void {
    const splices = due;
    due = [];
    for (const splice of splices) {
      splice.#isDue = false;
      splice.#continue();
    }
  }

  #continue(): void {
    this.#write();
    this.#read();
    this.#endIfWritten();
  }

  /** Reads once, so that a fast sender does not starve the other connections. */
  #read(): void {
    if (this.#state !== "splicing" || !this.#isReadable || this.#isPaused || this.#hasSocketEnded) return;
    const most = this.#flow.readBytes ?? READ_BYTES;
    const piece = readPiece(this.#fd, most);
    if (piece === "failed") this.#break();
    else if (piece === "nothing") this.#isReadable = false;
    else if (piece === "ended") {
      this.#hasSocketEnded = true;
      this.#watched?.afterEnd();
      this.#fromSocket.end();
    } else {
      this.#isReadable = piece.bytes.length === most || this.#mustReadToEnd;
      this.#watched?.afterRead();
      this.#receiveBuffer?.afterRead(piece.bytes.length, this.#limit.bitsPerSecond);
      this.#take(piece);
      // At most one read waits for the limiter. The paused socket then slows the sender down through TCP.
      this.#isPaused = this.#fromSocket.waitingBytes > 0 || this.#isFlowFull;
      if (this.#isReadable && !this.#isPaused) this.#continueSoon();
    }
  }

  #take(piece: PooledBuffer): void {
    this.#watcher.fromSocket(piece.bytes.length);
    this.#fromSocket.push(piece);
  }

  #passToFlow({ bytes, giveBack }: PooledBuffer): void {
    this.#isFlowFull = !this.#flow.write(bytes, giveBack);
    this.#resumeIfClear();
  }

  #resumeIfClear(): void {
    if (this.#state !== "splicing" || !this.#isPaused || this.#isFlowFull || this.#fromSocket.waitingBytes > 0) return;
    this.#watched?.beforeResume();
    this.#receiveBuffer?.beforeResume(this.#flow.readBytes ?? READ_BYTES);
    this.#isPaused = false;
    if (this.#isReadable) this.#continueSoon();
  }

  /** Gives the kernel as many bytes as it accepts. */
  #write(): void {
    if (this.#state !== "splicing" || this.#isSocketFull || this.#unwrittenBytes === 0) return;
    this.#watched?.beforeWrite();
    const sentBytes = writePieces(this.#fd, this.#unwritten);
    if (sentBytes === "failed") {
      this.#break();
      return;
    }
    this.#isSocketFull = sentBytes < this.#unwrittenBytes;
    if (sentBytes === 0) return;
    this.#dropWritten(sentBytes);
    this.#hasWritten = true;
    this.#watcher.toSocket(sentBytes);
    this.#flow.consume(sentBytes);
  }

  #dropWritten(sentBytes: number): void {
    const pieces = this.#unwritten;
    let left = sentBytes;
    let wholePieces = 0;
    for (const { bytes, giveBack } of pieces) {
      if (left < bytes.length) {
        pieces[wholePieces] = { bytes: bytes.subarray(left), giveBack };
        break;
      }
      giveBack();
      left -= bytes.length;
      wholePieces += 1;
    }
    pieces.splice(0, wholePieces);
    this.#unwrittenBytes -= sentBytes;
  }

  /** Passes the flow's end on to the socket after the last byte, and finishes when both directions have ended. */
  #endIfWritten(): void {
    if (this.#state !== "splicing" || !this.#hasFlowEnded || this.#unwrittenBytes > 0) return;
    if (!this.#hasSentFin) this.#watched?.beforeWrite();
    if (this.#hasSocketEnded) this.#finish(undefined);
    else if (!this.#hasSentFin) {
      this.#hasSentFin = true;
      if (libc().shutdown(this.#fd, SHUT_WR) !== 0) this.#break();
    }
  }

  /** Handles a connection that was reset. The kernel still has what arrived earlier, such as an early answer to an upload. */
  #break(): void {
    if (this.#state !== "splicing") return;
    const fd = this.#fd;
    this.#state = "broken";
    this.#stopWatching();
    for (let piece = readPiece(fd, READ_BYTES); typeof piece !== "string"; piece = readPiece(fd, READ_BYTES))
      this.#take(piece);
    resetSocket(fd);
    this.#flow.consume(this.#unwrittenBytes);
    this.#unwritten = [];
    this.#unwrittenBytes = 0;
    // FIN was already sent. Delay the reset, so that the other side can read the last bytes.
    if (this.#fromSocket.hasEnded) setTimeout(() => this.resetBoth("cancelled"), TIMERS.lastBytesMs).unref();
    this.#fromSocket.end();
    this.#finishIfBroken();
  }

  /** Finishes a broken connection when its last bytes are passed on and the other side has ended. */
  #finishIfBroken(): void {
    if (this.#state === "broken" && this.#hasFlowEnded && this.#fromSocket.waitingBytes === 0)
      this.#finish("cancelled");
  }

  #passEnd(): void {
    this.#flow.end(this.#state === "broken");
    this.#finishIfBroken();
  }

  /** Resets the connection as soon as the other side has received all earlier data. */
  #resetWhenRead(untilMs: number): void {
    this.#write();
    if (this.#state === "finished") return;
    const isOpen = this.#state === "splicing";
    const isWaiting = this.#unwrittenBytes > 0 || (isOpen && hasUnacknowledged(this.#fd));
    if (isWaiting && performance.now() < untilMs)
      setTimeout(() => this.#resetWhenRead(untilMs), TIMERS.lastBytesPollMs);
    else if (isOpen && this.#hasWritten && hasSentWithin(this.#fd, TIMERS.lastBytesReadMs))
      setTimeout(() => this.resetBoth("cancelled"), TIMERS.lastBytesReadMs);
    else this.resetBoth("cancelled");
  }

  #stopWatching(): void {
    if (this.#watched !== undefined) this.#endpoint?.watch.remove(this.#watched);
    this.#watched = undefined;
  }

  #finish(reason: ResetCode | undefined): void {
    if (this.#state === "finished") return;
    const isOpen = this.#state === "splicing";
    this.#state = "finished";
    this.#stopWatching();
    this.#unwritten = [];
    this.#fromSocket.cancel();
    this.#dial?.cancel();
    if (isOpen && reason === undefined) closeSocket(this.#fd);
    else if (isOpen) resetSocket(this.#fd);
    this.#watcher.finished(reason);
  }
}
