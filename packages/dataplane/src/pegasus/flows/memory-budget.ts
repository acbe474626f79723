import { INITIAL_WINDOW_BYTES, MIN_WINDOW_BYTES } from "../frames/frame.ts";
import * as TIMERS from "./timers.ts";
import type { ReceiveWindow } from "./window.ts";

/**
 * Divides a worker's memory between its sessions. One half is for receiving: the credit of the sessions' pools, and the
 * bytes that wait for slow readers. The other half is for sending: bytes that wait for a link, or for their
 * acknowledgement. Bytes count with the memory that they keep alive, which exceeds their length.
 */

export const MAX_BUDGET_BYTES = 512 * 1024 * 1024;

export class MemoryBudget {
  /** Callbacks to run when memory becomes available. A pool adds itself if it got less memory than it wanted. */
  readonly waiting = new Set<() => void>();
  /** The number of sessions whose pool has started. */
  pools = 0;
  readonly #halfBytes: number;
  #promisedBytes = 0;
  #receivedBytes = 0;
  #queuedBytes = 0;
  #sentBytes = 0;
  /** The enlarged windows of busy flows. Their data may arrive at any moment. */
  readonly #busy = new Map<ReceiveWindow, { readonly size: number; readonly at: number }>();
  #busyBytes = 0;
  #sweptAt = 0;

  constructor(bytes = MAX_BUDGET_BYTES) {
    this.#halfBytes = bytes / 2;
  }

  /** Memory for received data that is neither used nor promised. */
  get freeBytes(): number {
    return Math.max(0, this.#halfBytes - this.#promisedBytes - this.#receivedBytes);
  }

  /** The bytes that wait for readers or for a link. */
  get waitingBytes(): number {
    return this.#receivedBytes + this.#queuedBytes;
  }

  /** If more bytes than this wait, all flows may get smaller windows or queues. */
  get shortAtBytes(): number {
    return this.#halfBytes / 2;
  }

  /** Whether so much is queued that flows must queue less. */
  get isBacklogged(): boolean {
    return this.#queuedBytes > this.#halfBytes / 2;
  }

  /** Whether so much is unacknowledged that channels must keep fewer unacknowledged bytes. */
  get isSendingShort(): boolean {
    return this.#sentBytes > this.#halfBytes / 2;
  }

  /** The credit that an idle session keeps. 500 idle sessions together keep less than half of the memory. */
  get idlePoolBytes(): number {
    return Math.max(MIN_WINDOW_BYTES, Math.floor(this.#halfBytes / (8 * (this.pools + 15))));
  }

  /**
   * The memory that fast, long paths may use for windows above the usual size. It is used up well before memory is short.
   */
  get surplusBytes(): number {
    return Math.max(0, (3 / 8) * this.#halfBytes - this.#receivedBytes);
  }

  /** The part of {@link surplusBytes} that no pool has been promised. */
  get unpromisedSurplusBytes(): number {
    return Math.max(0, this.surplusBytes - this.#promisedBytes);
  }

  /**
   * The window of a new flow. It falls faster than the free memory, so that thousands of stalled flows still leave some
   * memory free.
   */
  get startWindow(): number {
    const share = (2 * this.freeBytes) / this.#halfBytes;
    if (share >= 1) return INITIAL_WINDOW_BYTES;
    return Math.max(MIN_WINDOW_BYTES, INITIAL_WINDOW_BYTES * 2 ** Math.floor(2 * Math.log2(share)));
  }

  /**
   * The size to which a flow's window may grow now. Enlarged windows leave a quarter of the memory to the other flows.
   */
  largestWindow(window: ReceiveWindow, nowMs: number): number {
    if (nowMs - this.#sweptAt > TIMERS.windowBusyMs) this.#sweep(nowMs);
    const others = this.#busyBytes - (this.#busy.get(window)?.size ?? 0);
    const spare = this.freeBytes + window.buffered - this.#halfBytes / 4 - others;
    return Math.max(this.startWindow, Math.floor(spare / 2));
  }

  /** Records that a flow was granted credit. */
  count(window: ReceiveWindow, at: number): void {
    this.forget(window);
    if (window.size <= INITIAL_WINDOW_BYTES) return;
    this.#busy.set(window, { size: window.size, at });
    this.#busyBytes += window.size;
  }

  forget(window: ReceiveWindow): void {
    this.#busyBytes -= this.#busy.get(window)?.size ?? 0;
    this.#busy.delete(window);
  }

  /** @param bytes negative if the credit was used or given back. */
  addPromised(bytes: number): void {
    this.#promisedBytes += bytes;
  }

  /** @param bytes negative if they were passed on. */
  addReceived(bytes: number): void {
    this.#receivedBytes += bytes;
    if (bytes < 0) this.wakeWaiting();
  }

  /** @param bytes negative if they were sent. */
  addQueued(bytes: number): void {
    this.#queuedBytes += bytes;
  }

  /** @param bytes negative if they were acknowledged. */
  addSent(bytes: number): void {
    this.#sentBytes += bytes;
  }

  wakeWaiting(): void {
    if (this.waiting.size > 0) for (const refill of [...this.waiting]) refill();
  }

  #sweep(nowMs: number): void {
    this.#sweptAt = nowMs;
    for (const [window, { at }] of this.#busy) if (nowMs - at > TIMERS.windowBusyMs) this.forget(window);
  }
}
