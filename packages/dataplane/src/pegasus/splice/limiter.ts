import { TokenBucket } from "./token-bucket.ts";

/** Limits the rate of one service in one direction. Its flows take turns to use one token bucket. */

export interface LimiterClock {
  nowMs(): number;
  /** Returns a function that cancels the timer. */
  after(delayMs: number, task: () => void): () => void;
}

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
  /** The most flows that waited at the same time because the limit was reached. */
  readonly waiting: number;
}

export class Limiter {
  readonly #clock: LimiterClock;
  #bucket: TokenBucket | undefined;
  readonly #waiting = new Set<Paced>();
  #cancelTimer: (() => void) | undefined;
  #releasedBytes = 0;
  #mostWaiting = 0;

  constructor(clock: LimiterClock) {
    this.#clock = clock;
  }

  /** Sets the limit in bits per second. 0 removes it. */
  setRate(bitsPerSecond: number): void {
    const now = this.#clock.nowMs();
    if (bitsPerSecond === 0) this.#bucket = undefined;
    else if (this.#bucket === undefined) this.#bucket = new TokenBucket(bitsPerSecond, now);
    else this.#bucket.setRate(bitsPerSecond, now);
    this.#restart();
  }

  get isUnlimited(): boolean {
    return this.#bucket === undefined;
  }

  /** Flows that wait for the limiter. */
  get waitingCount(): number {
    return this.#waiting.size;
  }

  /** Returns the use of the limit since the last call. */
  takeUse(): LimitUse {
    const use = { bytes: this.#releasedBytes, waiting: this.#mostWaiting };
    this.#releasedBytes = 0;
    this.#mostWaiting = this.#waiting.size;
    return use;
  }

  /** Releases the flow's waiting bytes, now or when its turn comes. */
  request(paced: Paced): void {
    this.#waiting.add(paced);
    if (this.#cancelTimer === undefined) this.#serve();
  }

  /** Forgets a flow that has ended. */
  cancel(paced: Paced): void {
    this.#waiting.delete(paced);
  }

  #restart(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#serve();
  }

  /** Releases a slice of each waiting flow in turn. A flow with more bytes joins the set again at the end. */
  #serve(): void {
    for (const paced of this.#waiting) {
      const bucket = this.#bucket;
      const bytes = Math.min(paced.waitingBytes, bucket?.sliceBytes ?? Number.POSITIVE_INFINITY);
      if (bucket !== undefined && !bucket.take(bytes, this.#clock.nowMs())) {
        this.#mostWaiting = Math.max(this.#mostWaiting, this.#waiting.size);
        this.#cancelTimer = this.#clock.after(bucket.waitMs(bytes, this.#clock.nowMs()), () => this.#restart());
        return;
      }
      this.#waiting.delete(paced);
      this.#releasedBytes += bytes;
      if (bytes > 0) paced.release(bytes);
      if (paced.waitingBytes > 0) this.#waiting.add(paced);
    }
  }
}
