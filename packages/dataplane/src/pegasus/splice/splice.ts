import { libc, SocketError } from "../../base/linux/libc.ts";
import { keep, type PooledBuffer } from "../buffers/buffer-pool.ts";
import { ByteQueue } from "../buffers/byte-queue.ts";
import type { Flow, FlowHandler } from "../flows/flow.ts";
import * as TIMERS from "../flows/timers.ts";
import { type End, type ResetCode, SENT_DATA_BYTES } from "../frames/frame.ts";
import { systemClock } from "../link/system-network.ts";
import type { EndpointWatch } from "../liveness/endpoint-watch.ts";
import type { WatchedConnection } from "../liveness/watched-connection.ts";
import type { ConnectionOrder } from "./connection-order.ts";
import { type DialHandler, type DialTarget, ServerDial } from "./dial.ts";
import { type Delivery, Ending, type EndingConnection, type Outcome } from "./ending.ts";
import { closeSocket, resetSocket, sampleDelivery } from "./lan-socket.ts";
import { type Limiter, Pacer } from "./limiter.ts";
import { EVENTS, type Polled, watchDescriptor } from "./poller.ts";
import { drainRateOf, isSlow, ReceiveBuffer, startSmall } from "./receive-buffer.ts";
import { endOf, readPiece, writePieces } from "./socket-io.ts";

/**
 * Copies bytes between a flow and the bare descriptor of a TCP socket. An idle splice holds no buffer. ending.ts decides
 * how the two end.
 */

export interface SpliceJob {
  readonly end: SpliceEnd;
  readonly flow: Flow;
  readonly watcher: SpliceWatcher;
  /** Limits how fast the splice reads the socket. Each host limits the bytes that enter its links. */
  readonly limit: Limiter;
  /** Checks whether the client or server with this address still answers. */
  readonly endpoint?: { readonly watch: EndpointWatch<number>; readonly host: bigint };
  /** Keeps the dial behind the ends of the client's earlier connections, and later dials behind this connection's end. */
  readonly order?: ConnectionOrder;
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

export class Splice implements FlowHandler, DialHandler, Polled, EndingConnection {
  readonly #flow: Flow;
  readonly #watcher: SpliceWatcher;
  readonly #limit: Limiter;
  readonly #endpoint: SpliceJob["endpoint"];
  readonly #order: SpliceJob["order"];
  readonly #ending: Ending;
  /** Cancels the wait for the dial's turn, or the dial. */
  #cancelDial: (() => void) | undefined;
  /** Present once the client's end has been announced to the exit. */
  #leaveOrder: (() => void) | undefined;
  /** Present from the connection until the finish. Once a descriptor is closed, its number belongs to the next connection. */
  #fd = NO_DESCRIPTOR;
  #isFinished = false;
  readonly #fromSocket: Pacer;
  /** The bytes that the kernel has not accepted yet. */
  readonly #unwritten = new ByteQueue();
  #isDue = false;
  /** The kernel accepts no more bytes until it reports the socket as writable. */
  #isSocketFull = false;
  /** Whether the socket may have something to read, and whether a short read fails to prove that it has nothing more. */
  #isReadable = false;
  #mustReadToEnd = false;
  /** The flow accepts no more bytes until it calls `writable`. */
  #isFlowFull = false;
  /** Undefined until the socket is connected. */
  #receiveBuffer: ReceiveBuffer | undefined;
  #watched: WatchedConnection<number> | undefined;
  #isPaused = false;

  constructor({ end, flow, watcher, limit, endpoint, order }: SpliceJob) {
    this.#flow = flow;
    this.#watcher = watcher;
    this.#limit = limit;
    this.#endpoint = endpoint;
    this.#order = order;
    this.#ending = new Ending(this, systemClock.after, end.type === "accepted" ? TIMERS.lastBytesReadMs : 0);
    this.#fromSocket = new Pacer(limit, (piece) => this.#passToFlow(piece));
    if (end.type === "dial") this.#dialInTurn(end);
    else this.#start(end.fd);
    flow.attach(this);
  }

  /** A client that has sent its bytes and closed would never learn that they were lost. */
  get mustKeepDialling(): boolean {
    return this.#leaveOrder !== undefined && this.#unwritten.length > 0;
  }

  beforeConnect(fd: number): void {
    if (isSlow(this.#drainRate)) startSmall(fd);
  }

  /** Resets both the TCP connection and the flow at once, and drops the bytes that wait. */
  resetBoth(code: ResetCode): void {
    if (this.#isFinished) return;
    this.#flow.reset(code);
    this.reset(code);
  }

  accepted(): void {
    this.#watcher.connected();
  }

  /** Collects the data of one turn of the event loop, so that it leaves in few packets. */
  data(bytes: Buffer, giveBack = keep): void {
    if (!this.#ending.isWriting) {
      giveBack();
      this.#flow.consume(bytes.length);
      return;
    }
    this.#unwritten.push({ bytes, giveBack });
    if (this.#unwritten.length >= GATHER_BYTES) this.#write();
    this.#continueSoon();
  }

  ending(end: End): void {
    const { request } = this.#flow;
    if (this.#isFinished) return;
    if (!("type" in request)) this.#leaveOrder = this.#order?.closed(request, this.#ending);
    if (end === "fin") return;
    this.#ending.farReset();
    // Keep reading, because an endpoint that is blocked in a write would not read the last bytes.
    this.#fromSocket.cancel();
    this.writable();
  }

  ended(isBroken: boolean): void {
    this.#write();
    this.#ending.flowEnded(isBroken ? "reset" : "fin");
  }

  reset(code: ResetCode): void {
    this.#ending.abort();
    this.#release(code);
  }

  reported(): void {
    this.#watched?.afterReport();
  }

  writable(): void {
    this.#isFlowFull = false;
    this.#resumeIfClear();
  }

  dialled(fd: number, events: number, error: string | undefined): void {
    const { request } = this.#flow;
    this.#cancelDial = undefined;
    this.#start(fd);
    this.#flow.accept();
    this.#watcher.connected();
    if (!("type" in request) && request.isHandshakeOnly) this.resetBoth("cancelled");
    else if (error !== undefined) this.#ending.failed(endOf(error));
    this.ready(events);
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

  endArrived(events: number): void {
    if ((events & EVENTS.failed) === 0) this.#ending.endArrived();
    // Leave the error in the socket. The last read then shows whether a FIN came first.
    else this.#ending.failed("fin");
  }

  isWritten(): boolean {
    return this.#fd !== NO_DESCRIPTOR && this.#unwritten.length === 0;
  }

  delivery(): Delivery | undefined {
    return sampleDelivery(this.#fd);
  }

  announce(end: End): void {
    this.#flow.announce(end);
  }

  passEnd(end: End): void {
    this.#flow.end(end === "reset");
  }

  sendFin(): void {
    this.#watched?.beforeWrite();
    if (libc().shutdown(this.#fd, SHUT_WR) !== 0) this.#ending.failed("fin");
  }

  stopWriting(): void {
    this.#stopWatching();
    this.#dropUnwritten();
    // The kernel still has what arrived before the reset, such as an early answer to an upload.
    this.#isReadable = true;
    this.#mustReadToEnd = true;
    this.#continueSoon();
  }

  finish(outcome: Outcome): void {
    if (outcome === "reset") this.#flow.reset("cancelled");
    if (outcome === "closed") this.#watched?.beforeWrite();
    this.#release(outcome === "closed" ? undefined : "cancelled");
  }

  get #drainRate(): number {
    return drainRateOf(this.#flow.bytesPerMs, this.#limit.bitsPerSecond);
  }

  #dialInTurn(target: DialTarget): void {
    const { request } = this.#flow;
    const dial = (): void => {
      const started = new ServerDial(target, this);
      this.#cancelDial = () => started.cancel();
    };
    if (this.#order === undefined || "type" in request) dial();
    else this.#cancelDial = this.#order.open(request, dial) ?? this.#cancelDial;
  }

  #start(fd: number): void {
    this.#fd = fd;
    this.#watched = this.#endpoint?.watch.add(fd, this.#flow, this.#endpoint.host);
    this.#receiveBuffer = new ReceiveBuffer(fd, () => this.#drainRate);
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
    this.#reportOverhead();
    this.#read();
    this.#ending.advance();
  }

  /** Reads once, so that a fast sender does not starve the other connections. */
  #read(): void {
    if (!this.#isReadable || this.#isPaused || !this.#ending.isReading) return;
    const most = Math.min(this.#flow.readBytes ?? READ_BYTES, this.#receiveBuffer?.readBytes ?? READ_BYTES);
    const piece = readPiece(this.#fd, most);
    if (piece === "nothing") this.#isReadable = false;
    else if (typeof piece === "string") {
      this.#watched?.afterEnd();
      this.#ending.readToEnd(piece);
    } else {
      this.#isReadable = piece.bytes.length === most || this.#mustReadToEnd;
      this.#watched?.afterRead();
      this.#receiveBuffer?.afterRead(piece.bytes.length);
      this.#take(piece);
      // At most one read waits for the limiter. The paused socket then slows the sender down through TCP.
      this.#isPaused = this.#fromSocket.waitingBytes > 0 || this.#isFlowFull;
      if (this.#isReadable && !this.#isPaused) this.#continueSoon();
    }
  }

  #take(piece: PooledBuffer): void {
    if (this.#ending.phase === "far_reset") {
      piece.giveBack();
      this.#ending.dropped(piece.bytes.length);
      return;
    }
    this.#watcher.fromSocket(piece.bytes.length);
    this.#fromSocket.push(piece);
  }

  #passToFlow({ bytes, giveBack }: PooledBuffer): void {
    this.#isFlowFull = !this.#flow.write(bytes, giveBack);
    this.#resumeIfClear();
  }

  #resumeIfClear(): void {
    if (this.#isFinished || !this.#isPaused || this.#isFlowFull || this.#fromSocket.waitingBytes > 0) return;
    this.#watched?.beforeResume();
    this.#receiveBuffer?.beforeResume(this.#flow.readBytes ?? READ_BYTES);
    this.#isPaused = false;
    if (this.#isReadable) this.#continueSoon();
  }

  /** Gives the kernel as many bytes as it accepts. */
  #write(): void {
    if (this.#fd === NO_DESCRIPTOR || this.#isSocketFull || this.#unwritten.length === 0) return;
    this.#watched?.beforeWrite();
    const sentBytes = writePieces(this.#fd, this.#unwritten.pieces);
    if (typeof sentBytes === "string") {
      this.#ending.failed(sentBytes);
      return;
    }
    this.#isSocketFull = sentBytes < this.#unwritten.length;
    if (sentBytes === 0) return;
    this.#unwritten.shift(sentBytes);
    this.#watcher.toSocket(sentBytes);
    this.#flow.consume(sentBytes);
  }

  #reportOverhead(): void {
    this.#flow.reportOverhead(this.#unwritten.heldBytes - this.#unwritten.length);
  }

  #dropUnwritten(): void {
    const { length } = this.#unwritten;
    this.#unwritten.clear();
    this.#reportOverhead();
    if (length > 0) this.#flow.consume(length);
  }

  #stopWatching(): void {
    if (this.#watched !== undefined) this.#endpoint?.watch.remove(this.#watched);
    this.#watched = undefined;
  }

  /** @param reason undefined if both directions have ended in good order. */
  #release(reason: ResetCode | undefined): void {
    if (this.#isFinished) return;
    this.#isFinished = true;
    const fd = this.#fd;
    this.#fd = NO_DESCRIPTOR;
    this.#stopWatching();
    this.#dropUnwritten();
    this.#fromSocket.cancel();
    this.#cancelDial?.();
    if (fd !== NO_DESCRIPTOR) (reason === undefined ? closeSocket : resetSocket)(fd);
    this.#leaveOrder?.();
    this.#watcher.finished(reason);
  }
}
