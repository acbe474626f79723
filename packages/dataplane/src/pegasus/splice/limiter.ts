import { TokenBucket } from "@arctic/core/internal/base";
import { LIMITER_TIMING } from "../../base/timing/pegasus.ts";
import { buffers, type PooledBuffer } from "../buffers/buffer-pool.ts";

/**
 * Limits the rate of one service in one direction. Its flows take turns to use one token bucket. Small messages get
 * every second turn, so that they do not wait for a round of all downloads.
 */

export interface LimiterClock {
  nowMs(): number;
  /** Returns a function that cancels the timer. */
  after(delayMs: number, task: () => void): () => void;
}

const SYSTEM_CLOCK: LimiterClock = {
  nowMs: () => performance.now(),
  after: (delayMs, task) => {
    const timer = setTimeout(task, Math.ceil(delayMs));
    return () => clearTimeout(timer);
  },
};

/** One direction of a flow. It keeps its bytes until the limiter releases them. */
export interface Paced {
  /** Bytes that wait for the limiter. */
  readonly waitingBytes: number;
  /** Sends exactly this many of the waiting bytes. */
  release(bytes: number): void;
}

export interface LimitUse {
  /** Bytes released. */
  readonly bytes: number;
  /** The largest number of flows that waited at the same time because the limit was reached. */
  readonly waiting: number;
}

const SMALL_BYTES = 4096;

export class Limiter {
  readonly #clock: LimiterClock;
  #bucket: TokenBucket | undefined;
  #bitsPerSecond = 0;
  readonly #small = new Set<Paced>();
  readonly #bulk = new Set<Paced>();
  #lastServed = this.#bulk;
  #cancelTimer: (() => void) | undefined;
  #releasedBytes = 0;
  #maxWaiting = 0;

  constructor(clock = SYSTEM_CLOCK) {
    this.#clock = clock;
  }

  /** Sets the limit in bits per second. 0 removes it. */
  setRate(bitsPerSecond: number): void {
    const now = this.#clock.nowMs();
    this.#bitsPerSecond = bitsPerSecond;
    if (bitsPerSecond === 0) this.#bucket = undefined;
    else if (this.#bucket === undefined) this.#bucket = new TokenBucket(burstOf(bitsPerSecond), bitsPerSecond / 8000);
    else this.#bucket.resize(burstOf(bitsPerSecond), bitsPerSecond / 8000, now);
    this.#restart();
  }

  /** 0 if there is no limit. */
  get bitsPerSecond(): number {
    return this.#bitsPerSecond;
  }

  get isUnlimited(): boolean {
    return this.#bucket === undefined;
  }

  /** Returns the use of the limit since the last call. */
  takeUse(): LimitUse {
    const use = { bytes: this.#releasedBytes, waiting: this.#maxWaiting };
    this.#releasedBytes = 0;
    this.#maxWaiting = this.#waitingFlows;
    return use;
  }

  /** Releases the flow's waiting bytes, now or when its turn comes. */
  request(paced: Paced): void {
    if (!this.#small.has(paced) && !this.#bulk.has(paced))
      (paced.waitingBytes <= SMALL_BYTES ? this.#small : this.#bulk).add(paced);
    if (this.#cancelTimer === undefined) this.#serve();
  }

  /** Forgets a flow that has ended. */
  cancel(paced: Paced): void {
    this.#small.delete(paced);
    this.#bulk.delete(paced);
  }

  get #waitingFlows(): number {
    return this.#small.size + this.#bulk.size;
  }

  #restart(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#serve();
  }

  /** Releases a slice of each waiting flow in turn. A flow with more bytes joins its set again at the end. */
  #serve(): void {
    for (;;) {
      const isSmallDue = this.#small.size > 0 && (this.#bulk.size === 0 || this.#lastServed === this.#bulk);
      const queue = isSmallDue ? this.#small : this.#bulk;
      const [paced] = queue;
      if (paced === undefined) return;
      const bucket = this.#bucket;
      const bytes = Math.min(paced.waitingBytes, bucket ? sliceOf(this.#bitsPerSecond) : Number.POSITIVE_INFINITY);
      if (bucket !== undefined && !bucket.take(bytes, this.#clock.nowMs())) {
        this.#maxWaiting = Math.max(this.#maxWaiting, this.#waitingFlows);
        this.#cancelTimer = this.#clock.after(bucket.waitMs(bytes, this.#clock.nowMs()), () => this.#restart());
        return;
      }
      queue.delete(paced);
      this.#lastServed = queue;
      this.#releasedBytes += bytes;
      if (bytes > 0) paced.release(bytes);
      if (paced.waitingBytes > 0) queue.add(paced);
    }
  }
}

/** Queues the bytes of one direction of a flow until the limiter releases them. */
export class Pacer implements Paced {
  readonly #limiter: Limiter;
  readonly #passOn: (piece: PooledBuffer) => void;
  #pieces: PooledBuffer[] = [];
  #waitingBytes = 0;

  /** `passOn` receives the released bytes in order. */
  constructor(limiter: Limiter, passOn: (piece: PooledBuffer) => void) {
    this.#limiter = limiter;
    this.#passOn = passOn;
  }

  get waitingBytes(): number {
    return this.#waitingBytes;
  }

  push(piece: PooledBuffer): void {
    if (this.#waitingBytes === 0 && this.#limiter.isUnlimited) {
      this.#passOn(piece);
      return;
    }
    this.#pieces.push(piece);
    this.#waitingBytes += piece.bytes.length;
    this.#limiter.request(this);
  }

  /** Drops the waiting bytes. */
  cancel(): void {
    for (const { giveBack } of this.#pieces) giveBack();
    this.#pieces = [];
    this.#waitingBytes = 0;
    this.#limiter.cancel(this);
  }

  release(bytes: number): void {
    let left = bytes;
    while (left > 0) {
      const piece = this.#pieces[0];
      if (piece === undefined) break;
      const bytes = piece.bytes.subarray(0, left);
      const isWhole = bytes.length === piece.bytes.length;
      if (isWhole) this.#pieces.shift();
      else this.#pieces[0] = { bytes: piece.bytes.subarray(bytes.length), giveBack: piece.giveBack };
      left -= bytes.length;
      this.#waitingBytes -= bytes.length;
      // Copy a slice, because the flow may give the piece's last slice back before it has sent the earlier slices.
      this.#passOn(isWhole ? piece : buffers.copy(bytes));
    }
  }
}

/** Keeps a slice large enough to be worth a write, even at a low rate. */
const MIN_BURST_BYTES = 4096;
const SLICES_PER_BURST = 10;

/** The most bytes to take at once. It is a fraction of the burst, so that flows take turns within a burst. */
function sliceOf(bitsPerSecond: number): number {
  return Math.max(MIN_BURST_BYTES / 4, Math.floor(burstOf(bitsPerSecond) / SLICES_PER_BURST));
}

function burstOf(bitsPerSecond: number): number {
  return Math.max(MIN_BURST_BYTES, (bitsPerSecond / 8) * LIMITER_TIMING.burstSeconds);
}
