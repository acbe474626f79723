import { keep, type PooledBuffer } from "./buffer-pool.ts";
import { type EndpointReport, type FlowRequest, ProtocolError, type ResetCode, SENT_DATA_BYTES } from "./frame.ts";
import { ReceiveWindow, SendWindow, type Windows } from "./window.ts";

/** One proxied TCP connection within a session. Each direction ends separately; a reset ends both. */
export interface Flow<R extends FlowRequest = FlowRequest> {
  readonly request: R;
  /** The maximum number of bytes to read for one `write`. It is small while the worker is short of memory. */
  readonly readBytes?: number;
  /** The bytes that wait for the reader or for a link. */
  readonly waitingBytes?: number;
  /** Sets the event handler. Call it once, in the turn of the event loop that created the flow. */
  attach(handler: FlowHandler): void;
  /** Tells the entry that the exit has connected to the destination. */
  accept(): void;
  /**
   * Queues bytes. Returns false if the caller must wait for `writable` before it writes more.
   * @param giveBack called when the flow no longer needs the bytes, which must not change until then. Omit it if their
   * memory is not pooled.
   */
  write(bytes: Buffer, giveBack?: () => void): boolean;
  /**
   * Ends this side's direction after the queued bytes.
   * @param isBroken whether the TCP connection was reset. The other side then resets its own connection after these
   * bytes.
   */
  end(isBroken?: boolean): void;
  /** Ends both directions at once and drops the queued bytes. The handler receives no more events. */
  reset(code: ResetCode): void;
  /** Reports that `bytes` of the received data were passed on, so that the sender may send as many more. */
  consume(bytes: number): void;
  /** The other gateway's last report on its client or server. */
  farEndpoint(): EndpointReport;
  /** Tells the other gateway about this side's client or server. Before version 5 of the protocol, it does nothing. */
  reportEndpoint(report: EndpointReport): void;
  /**
   * Returns false while the other gateway is silent. Pings that gateway if its last sign of life is older than
   * `withinMs`.
   */
  checkPath(nowMs: number, withinMs: number): boolean;
  /** Whether the path is metered and has little traffic, so that idle connections must send nothing over it. */
  isPathResting(): boolean;
}

export interface FlowHandler {
  accepted(): void;
  /** @param giveBack call it when the bytes are no longer needed. Without it, the garbage collector frees their memory. */
  data(bytes: Buffer, giveBack?: () => void): void;
  /** The other side ended its direction, or its TCP connection was reset. All its data has already been delivered. */
  ended(isBroken: boolean): void;
  /** The other side or the mux reset the flow, or the session was lost. No more events follow. */
  reset(code: ResetCode): void;
  /** The queue has room again after `write` returned false. */
  writable(): void;
  /** {@link Flow.farEndpoint} has changed. */
  reported?(): void;
}

/** The mux's interface for its flows. */
export interface FlowMux {
  /** The flow may have something to send. */
  wake(flow: MuxFlow): void;
  accept(flow: MuxFlow): void;
  /** Sends the credit that is due. */
  credit(flow: MuxFlow, outOfOrderBytes: number): void;
  reset(flow: MuxFlow, code: ResetCode): void;
  report(flow: MuxFlow, report: EndpointReport): void;
  checkPath: Flow["checkPath"];
  isResting(): boolean;
  /** Adds to the mux's count of queued bytes. Negative if bytes left the queue. */
  queued(bytes: number): void;
  /** Adds to the mux's count of received bytes that wait for slow readers. Negative if they were passed on. */
  buffered(bytes: number): void;
  /** Whether the worker has too much queued. Each flow's queue limit is then lower. */
  isBacklogged(): boolean;
  nowMs(): number;
  roundTripMs(): number;
}

const NO_REPORT: EndpointReport = { presence: "present", sendsKeepalives: false };

const QUEUE_HIGH_BYTES = 4 * SENT_DATA_BYTES;
const QUEUE_LOW_BYTES = 64 * 1024;
const BACKLOGGED_READ_BYTES = 8 * 1024;
/**
 * A flow becomes bulk if its current burst plus its queue exceed this size. The burst's size decays by {@link
 * BULK_BYTES_PER_MS} per millisecond.
 */
const BULK_BYTES = 64 * 1024;
const BULK_BYTES_PER_MS = 100;
/** A message up to this size fits the window of a link that is mostly idle. */
const SHORT_MESSAGE_BYTES = 4 * 1024;
/**
 * A burst ends if the flow has had nothing to send for half a round trip, or for this long. Such a pause means that the
 * sender was waiting for a request.
 */
const PAUSE_MS = 30;
/** If a flow was bulk within this time, its small writes count as part of the transfer, not as interactive. */
const AFTER_BULK_MS = 5000;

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
  #queue: PooledBuffer[] = [];
  #queuedBytes = 0;
  #isWriterWaiting = false;
  #sending: "open" | "ending" | "ended" = "open";
  /** Whether the TCP connection on this side, or on the other side, was reset. */
  #isBroken = false;
  #isBrokenAtPeer = false;
  #receiving: "open" | "ended" = "open";
  /** Whether either side has reset the flow. */
  #isReset = false;
  #isKnownToPeer: boolean;
  #sentBytes = 0;
  /** Size of the current burst. */
  #burstBytes = 0;
  #burstAt = 0;
  #bulkAt = Number.NEGATIVE_INFINITY;
  /** Offset up to which the handler has received all data. */
  #receivedBytes = 0;
  /** Offset at which the other side ended its direction. */
  #endsAt: number | undefined;
  /** Data that arrived out of order, by offset. A flow can change channels, and one channel may be ahead of another. */
  #outOfOrder: Map<number, PooledBuffer> | undefined;
  #outOfOrderBytes = 0;

  /** @param isKnownToPeer whether the other side already knows the flow, because that side opened it. */
  constructor(id: number, request: R, mux: FlowMux, isKnownToPeer: boolean, windows?: Windows) {
    this.sendWindow = new SendWindow(isKnownToPeer ? windows?.toOpener : windows?.fromOpener);
    this.receiveWindow = new ReceiveWindow(isKnownToPeer ? windows?.fromOpener : windows?.toOpener);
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

  get bufferedBytes(): number {
    return this.receiveWindow.buffered;
  }

  get waitingBytes(): number {
    return this.#isReset ? 0 : this.receiveWindow.buffered + this.#queuedBytes;
  }

  /** Received bytes that wait for the reader, excluding out-of-order bytes. */
  get unreadBytes(): number {
    return this.receiveWindow.buffered - this.#outOfOrderBytes;
  }

  get readBytes(): number {
    return this.#mux.isBacklogged() ? BACKLOGGED_READ_BYTES : QUEUE_HIGH_BYTES;
  }

  /** Queued bytes that the send window allows. */
  get sendableBytes(): number {
    return Math.min(this.#queuedBytes, this.sendWindow.available);
  }

  /**
   * Whether the flow may use a bulk channel. The other side must know the flow first, because data on another channel
   * can overtake the OPEN.
   */
  get isBulk(): boolean {
    return this.#isKnownToPeer && this.#burstBytes + this.#queuedBytes > BULK_BYTES;
  }

  /** Whether the flow may use a message channel. Its first bytes must stay behind its OPEN or ACCEPT. */
  get hasShortMessage(): boolean {
    return this.#isKnownToPeer && this.#sentBytes > 0 && this.#burstBytes + this.#queuedBytes <= SHORT_MESSAGE_BYTES;
  }

  /** Whether a user is likely to be waiting for the data that the flow sent last. */
  get isInteractive(): boolean {
    return this.#sentBytes > 0 && this.#burstAt - this.#bulkAt > AFTER_BULK_MS;
  }

  get sentBytes(): number {
    return this.#sentBytes;
  }

  /** The queue is empty and FIN must still be sent. */
  get isFinDue(): boolean {
    return this.#sending === "ending" && this.#queuedBytes === 0;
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
    if (this.#isReset || this.#sending !== "open") {
      giveBack();
      return true;
    }
    const pauseMs = Math.min(PAUSE_MS, this.#mux.roundTripMs() / 2);
    if (this.#queuedBytes === 0 && this.#burstBytes > 0 && this.#mux.nowMs() - this.#burstAt > pauseMs)
      this.#burstBytes = 0;
    this.#queue.push({ bytes, giveBack });
    this.#queuedBytes += bytes.length;
    this.#mux.queued(bytes.length);
    this.#mux.wake(this);
    const room = this.#mux.isBacklogged() ? 1 : Math.min(QUEUE_HIGH_BYTES, this.sendWindow.available);
    this.#isWriterWaiting = this.#queuedBytes >= room;
    return !this.#isWriterWaiting;
  }

  end(isBroken = false): void {
    if (this.#isReset || this.#sending !== "open") return;
    this.#sending = "ending";
    this.#isBroken = isBroken;
    this.#mux.wake(this);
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

  /** Takes `most` bytes from the queue, in their original pieces, and spends credit for them. */
  takeQueued(most: number, take: (piece: PooledBuffer) => void): void {
    let left = most;
    let used = 0;
    for (const piece of this.#queue) {
      if (piece.bytes.length > left) break;
      take(piece);
      left -= piece.bytes.length;
      used += 1;
    }
    this.#queue = this.#queue.slice(used);
    const next = this.#queue[0];
    if (left > 0 && next !== undefined) {
      take({ bytes: next.bytes.subarray(0, left), giveBack: keep });
      // The remainder of the piece keeps `giveBack`, so the memory is returned only after all of it is sent.
      this.#queue[0] = { bytes: next.bytes.subarray(left), giveBack: next.giveBack };
    }
    this.#queuedBytes -= most;
    this.#mux.queued(-most);
    this.sendWindow.spend(most);
    this.#sentBytes += most;
    const now = this.#mux.nowMs();
    this.#burstBytes = Math.max(0, this.#burstBytes - (now - this.#burstAt) * BULK_BYTES_PER_MS) + most;
    this.#burstAt = now;
    if (this.isBulk) this.#bulkAt = now;
  }

  finSent(): void {
    this.#sending = "ended";
  }

  /** Calls `writable` if a writer waits and the queue is short again. The mux calls this after each write. */
  notifyWritable(): void {
    if (!this.#isWriterWaiting || this.#queuedBytes > (this.#mux.isBacklogged() ? 0 : QUEUE_LOW_BYTES)) return;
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
    this.receiveWindow.receive(bytes.length);
    if (this.#isReset) return;
    this.#mux.buffered(bytes.length);
    if (offset === this.#receivedBytes) this.#passOn(piece);
    else {
      this.#outOfOrder ??= new Map();
      this.#outOfOrder.set(offset, piece);
      this.#outOfOrderBytes += bytes.length;
      this.#sendCredit();
    }
  }

  /** @throws ProtocolError */
  receiveFin(offset: number, isBroken: boolean): void {
    if (this.#endsAt !== undefined || offset < this.#receivedBytes)
      throw new ProtocolError("FIN is repeated or lies before received data");
    this.#endsAt = offset;
    this.#isBrokenAtPeer = isBroken;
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
    this.#outOfOrderBytes -= piece?.bytes.length ?? 0;
    return piece;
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
    this.#mux.queued(-this.#queuedBytes);
    this.#mux.buffered(-this.receiveWindow.buffered);
    for (const { giveBack } of this.#queue) giveBack();
    this.#queue = [];
    this.#queuedBytes = 0;
    this.#outOfOrder = undefined;
  }
}
