import { keep, memoryOf, type PooledBuffer } from "../buffers/buffer-pool.ts";
import { ByteQueue } from "../buffers/byte-queue.ts";
import {
  type End,
  type EndpointReport,
  type FlowRequest,
  ProtocolError,
  type ResetCode,
  SENT_DATA_BYTES,
  type Windows,
} from "../frames/frame.ts";
import { Burst } from "./burst.ts";
import type { CreditPool } from "./credit-pool.ts";
import type { Flow, FlowHandler } from "./flow.ts";
import * as TIMERS from "./timers.ts";
import { ReceiveWindow, SendWindow } from "./window.ts";

/** The state of one flow in a mux: its queues, its windows and its ends. */

/** The mux's interface for its flows. */
export interface FlowMux {
  readonly pool: Pick<CreditPool, "peerExtraWindow" | "mostExtraWindow">;
  /** The flow may have something to send. */
  wake(flow: MuxFlow): void;
  accept(flow: MuxFlow): void;
  /** Sends the credit that is due. */
  credit(flow: MuxFlow, outOfOrderBytes: number): void;
  announce(flow: MuxFlow, end: End): void;
  reset(flow: MuxFlow, code: ResetCode): void;
  report(flow: MuxFlow, report: EndpointReport): void;
  checkPath: Flow["checkPath"];
  isResting(): boolean;
  /** Adds to the memory that queued bytes hold. Negative if bytes left the queue. */
  queued(bytes: number): void;
  /** Adds to the memory that received bytes hold while they wait for slow readers. Negative if they were passed on. */
  buffered(bytes: number): void;
  /** Whether the worker has too much queued. Each flow's queue limit is then lower. */
  isBacklogged(): boolean;
  nowMs(): number;
  roundTripMs(): number;
  /** See {@link Flow.bytesPerMs}. */
  bytesPerMs(): number;
}

const NO_REPORT: EndpointReport = { presence: "present", sendsKeepalives: false };

/** The bounds of a flow's queue. A waiting writer continues when a quarter of the queue is left. */
const QUEUE_BYTES = { least: 16 * 1024, most: 4 * SENT_DATA_BYTES } as const;
const BACKLOGGED_READ_BYTES = 8 * 1024;

/** A flow on a mux. The mux calls the methods that are not in {@link Flow}. */
export class MuxFlow<R extends FlowRequest = FlowRequest> implements Flow<R> {
  readonly id: number;
  readonly request: R;
  readonly sendWindow: SendWindow;
  readonly receiveWindow: ReceiveWindow;
  /** The scheduler's queue that holds the flow. */
  waitsIn: Set<MuxFlow> | undefined;
  readonly #mux: FlowMux;
  #farEndpoint = NO_REPORT;
  #handler: FlowHandler | undefined;
  readonly #queue = new ByteQueue();
  #isWriterWaiting = false;
  #sending: "open" | "ending" | "ended" = "open";
  /** Whether the TCP connection on this side, or on the other side, was reset. */
  #isBroken = false;
  #isBrokenAtPeer = false;
  /** Whether the other side's client or server has been reset. */
  #isReaderGone = false;
  #receiving: "open" | "ended" = "open";
  /** Whether either side has reset the flow. */
  #isReset = false;
  #isKnownToPeer: boolean;
  #sentBytes = 0;
  readonly #burst = new Burst();
  /** Offset up to which the handler has received all data. */
  #receivedBytes = 0;
  /** Offset at which the other side ended its direction. */
  #endsAt: number | undefined;
  /** Data that arrived out of order, by offset. A flow can change channels, and one channel may be ahead of another. */
  #outOfOrder: Map<number, PooledBuffer> | undefined;
  #outOfOrderBytes = 0;
  /** The memory that received bytes hold beyond their length: in the handler, and while they are out of order. */
  #handlerOverheadBytes = 0;
  #outOfOrderOverheadBytes = 0;

  /** @param isKnownToPeer whether the other side already knows the flow, because that side opened it. */
  constructor(id: number, request: R, mux: FlowMux, isKnownToPeer: boolean, windows: Windows) {
    this.sendWindow = new SendWindow(isKnownToPeer ? windows.toOpener : windows.fromOpener);
    this.receiveWindow = new ReceiveWindow(isKnownToPeer ? windows.fromOpener : windows.toOpener);
    this.id = id;
    this.request = request;
    this.#mux = mux;
    this.#isKnownToPeer = isKnownToPeer;
  }

  /** Whether both directions have ended. */
  get isOver(): boolean {
    return this.#sending === "ended" && this.#receiving === "ended";
  }

  get isReset(): boolean {
    return this.#isReset;
  }

  get carriesTunnel(): boolean {
    return "type" in this.request && this.request.type === "packets";
  }

  /** The memory that the received bytes hold. */
  get #bufferedBytes(): number {
    return this.receiveWindow.buffered + this.#handlerOverheadBytes + this.#outOfOrderOverheadBytes;
  }

  get waitingBytes(): number {
    return this.#isReset ? 0 : this.#bufferedBytes + this.#queue.heldBytes;
  }

  /** Received bytes that wait for the reader, excluding out-of-order bytes. */
  get unreadBytes(): number {
    return this.receiveWindow.buffered - this.#outOfOrderBytes;
  }

  get readBytes(): number {
    return this.#mux.isBacklogged() ? BACKLOGGED_READ_BYTES : QUEUE_BYTES.most;
  }

  get bytesPerMs(): number {
    return this.#mux.bytesPerMs();
  }

  /** A short queue is below any limit, and needs no look at the path. */
  get #queueLimit(): number {
    if (this.#mux.isBacklogged()) return 1;
    if (this.#queue.length < QUEUE_BYTES.least / 4) return QUEUE_BYTES.least;
    // The tunnel's packets are dropped if they find the queue full, because their sender cannot wait.
    if ("type" in this.request) return QUEUE_BYTES.most;
    return Math.min(QUEUE_BYTES.most, Math.max(QUEUE_BYTES.least, this.bytesPerMs * TIMERS.flowQueueMs));
  }

  /** A flow that the other side does not know yet uses the first channel, which a large window would clog. */
  get #extraWindow(): number {
    return this.#isKnownToPeer ? this.#mux.pool.peerExtraWindow : 0;
  }

  /** Queued bytes that the send window allows. */
  get sendableBytes(): number {
    return Math.min(this.#queue.length, this.sendWindow.availableWith(this.#extraWindow));
  }

  /**
   * Whether the flow may use a bulk channel. The other side must know the flow first, because data on another channel
   * can overtake the OPEN.
   */
  get isBulk(): boolean {
    return this.#isKnownToPeer && this.#burst.isBulk(this.#queue.length);
  }

  /** Whether the flow has more to send than a short message, and could send it on a bulk channel. */
  get mayUseBulk(): boolean {
    return this.#isKnownToPeer && !this.#burst.isShortMessage(this.#queue.length);
  }

  /** Whether the flow may use a message channel. Its first bytes must stay behind its OPEN or ACCEPT. */
  get hasShortMessage(): boolean {
    return this.#isKnownToPeer && this.#sentBytes > 0 && this.#burst.isShortMessage(this.#queue.length);
  }

  /** Whether a user is likely to be waiting for the data that the flow sent last. */
  get isInteractive(): boolean {
    return this.#sentBytes > 0 && this.#burst.isInteractive;
  }

  get sentBytes(): number {
    return this.#sentBytes;
  }

  /** The queue is empty and FIN must still be sent. */
  get isFinDue(): boolean {
    return this.#sending === "ending" && this.#queue.length === 0;
  }

  get isBroken(): boolean {
    return this.#isBroken;
  }

  attach(handler: FlowHandler): void {
    this.#handler = handler;
  }

  accept(): void {
    if (!this.#isReset) this.#mux.accept(this);
  }

  write(bytes: Buffer, giveBack = keep): boolean {
    if (this.#isReset || this.#isReaderGone || this.#sending !== "open") {
      giveBack();
      return true;
    }
    if (this.#queue.length === 0) this.#burst.resume(this.#mux.nowMs(), this.#mux.roundTripMs());
    const { heldBytes } = this.#queue;
    this.#queue.push({ bytes, giveBack });
    this.#mux.queued(this.#queue.heldBytes - heldBytes);
    this.#mux.wake(this);
    const room = Math.min(this.#queueLimit, this.sendWindow.availableWith(this.#extraWindow));
    this.#isWriterWaiting = this.#queue.length >= room;
    return !this.#isWriterWaiting;
  }

  end(isBroken = false): void {
    if (this.#isReset || this.#sending !== "open") return;
    this.#sending = "ending";
    this.#isBroken = isBroken;
    this.#mux.wake(this);
  }

  announce(end: End): void {
    if (!this.#isReset && !this.isOver) this.#mux.announce(this, end);
  }

  reset(code: ResetCode): void {
    if (this.#isReset) return;
    const wasOver = this.isOver;
    this.#isReset = true;
    this.#drop();
    if (!wasOver) this.#mux.reset(this, code);
  }

  consume(bytes: number): void {
    if (this.#isReset) return;
    this.#mux.buffered(-bytes);
    this.receiveWindow.consume(bytes);
    this.#sendCredit();
  }

  reportOverhead(bytes: number): void {
    const change = bytes - this.#handlerOverheadBytes;
    if (this.#isReset || change === 0) return;
    this.#handlerOverheadBytes = bytes;
    this.#mux.buffered(change);
  }

  farEndpoint(): EndpointReport {
    return this.#farEndpoint;
  }

  reportEndpoint(report: EndpointReport): void {
    if (!this.#isReset && !this.isOver) this.#mux.report(this, report);
  }

  checkPath(nowMs: number, withinMs: number): boolean {
    return this.#mux.checkPath(nowMs, withinMs);
  }

  isPathResting(): boolean {
    return this.#mux.isResting();
  }

  #sendCredit(): void {
    if (this.#receiving === "open") this.#mux.credit(this, this.#outOfOrderBytes);
  }

  /** Takes `most` bytes from the queue, and spends credit for them. */
  takeQueued(most: number, take: (piece: PooledBuffer) => void): void {
    const { heldBytes } = this.#queue;
    this.#queue.shift(most, take);
    this.#mux.queued(this.#queue.heldBytes - heldBytes);
    this.sendWindow.spend(most, this.#extraWindow);
    this.#sentBytes += most;
    this.#burst.noteSent(most, this.#mux.nowMs());
    if (this.isBulk) this.#burst.noteBulk();
  }

  finSent(): void {
    this.#sending = "ended";
  }

  /** Calls `writable` if a writer waits and the queue is short again. The mux calls this after each write. */
  notifyWritable(): void {
    if (!this.#isWriterWaiting || this.#queue.length > this.#queueLimit / 4) return;
    this.#isWriterWaiting = false;
    this.#handler?.writable();
  }

  receiveReport(report: EndpointReport): void {
    this.#farEndpoint = report;
    if (!this.#isReset) this.#handler?.reported?.();
  }

  receiveAccept(): void {
    this.#isKnownToPeer = true;
    if (!this.#isReset) this.#handler?.accepted();
  }

  /** @throws ProtocolError */
  receiveData(offset: number, piece: PooledBuffer): void {
    const { bytes } = piece;
    const isNew = offset >= this.#receivedBytes && this.#outOfOrder?.has(offset) !== true;
    if (!isNew || offset + bytes.length > (this.#endsAt ?? Number.POSITIVE_INFINITY))
      throw new ProtocolError("DATA is repeated or follows FIN");
    this.receiveWindow.receive(bytes.length, this.#mux.pool.mostExtraWindow);
    if (this.#isReset) return;
    this.#mux.buffered(bytes.length);
    if (offset === this.#receivedBytes) this.#passOn(piece);
    else {
      this.#outOfOrder ??= new Map();
      this.#outOfOrder.set(offset, piece);
      this.#countOutOfOrder(bytes, 1);
      this.#sendCredit();
    }
  }

  receiveEnding(end: End): void {
    if (this.#isReset || this.#isReaderGone) return;
    if (end === "reset") {
      this.#isReaderGone = true;
      this.#dropQueued();
      // A FIN that has waited behind the queue is due now.
      this.#mux.wake(this);
    }
    this.#handler?.ending?.(end);
  }

  /** @throws ProtocolError */
  receiveFin(offset: number, isBroken: boolean): void {
    if (this.#endsAt !== undefined || offset < this.#receivedBytes)
      throw new ProtocolError("FIN is repeated or lies before received data");
    this.#endsAt = offset;
    this.#isBrokenAtPeer = isBroken;
    if (isBroken) this.receiveEnding("reset");
    // A flow that was reset no longer counts the received bytes.
    if (this.#isReset) this.#receiving = "ended";
    else this.#endIfComplete();
  }

  /** Delivers a piece and the out-of-order pieces that follow it. The handler may reset the flow meanwhile. */
  #passOn(first: PooledBuffer): void {
    for (let next: PooledBuffer | undefined = first; next !== undefined; next = this.#takeOutOfOrder()) {
      this.#receivedBytes += next.bytes.length;
      if (!this.#isReset) this.#handler?.data(next.bytes, next.giveBack);
    }
    this.#endIfComplete();
  }

  #takeOutOfOrder(): PooledBuffer | undefined {
    const piece = this.#outOfOrder?.get(this.#receivedBytes);
    this.#outOfOrder?.delete(this.#receivedBytes);
    if (piece !== undefined) this.#countOutOfOrder(piece.bytes, -1);
    return piece;
  }

  #countOutOfOrder(bytes: Buffer, sign: 1 | -1): void {
    const overheadBytes = sign * (memoryOf(bytes) - bytes.length);
    this.#outOfOrderBytes += sign * bytes.length;
    this.#outOfOrderOverheadBytes += overheadBytes;
    this.#mux.buffered(overheadBytes);
  }

  #endIfComplete(): void {
    if (this.#receiving === "ended" || this.#receivedBytes !== this.#endsAt) return;
    if (this.#outOfOrder !== undefined && this.#outOfOrder.size > 0) throw new ProtocolError("DATA overlaps");
    this.#receiving = "ended";
    if (!this.#isReset) this.#handler?.ended(this.#isBrokenAtPeer);
  }

  receiveReset(code: ResetCode): void {
    if (this.#isReset) return;
    this.#isReset = true;
    this.#drop();
    this.#handler?.reset(code);
  }

  /** Drops the queued and the out-of-order data, and subtracts it from the mux's counts. */
  #drop(): void {
    this.#dropQueued();
    this.#mux.buffered(-this.#bufferedBytes);
    this.#outOfOrder = undefined;
  }

  #dropQueued(): void {
    this.#mux.queued(-this.#queue.heldBytes);
    this.#queue.clear();
  }
}
