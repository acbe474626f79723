/** A token bucket that holds the bytes of 50 ms. The caller passes the current time, in milliseconds. */

/** Keeps a slice large enough to be worth a write, even at a low rate. */
const LEAST_BURST_BYTES = 4096;
/** A busy host may run this process this much late. The burst makes up for the delay. */
const BURST_SECONDS = 1 / 20;
const SLICES_A_BURST = 10;

export class TokenBucket {
  #bytesPerMs: number;
  #burstBytes: number;
  #tokens: number;
  #filledAt: number;

  /** @param bitsPerSecond greater than 0. */
  constructor(bitsPerSecond: number, nowMs: number) {
    this.#bytesPerMs = bitsPerSecond / 8000;
    this.#burstBytes = burstOf(bitsPerSecond);
    this.#tokens = this.#burstBytes;
    this.#filledAt = nowMs;
  }

  /** The most bytes to take at once. It is a fraction of the burst, so that flows take turns within a burst. */
  get sliceBytes(): number {
    return Math.max(LEAST_BURST_BYTES / 4, Math.floor(this.#burstBytes / SLICES_A_BURST));
  }

  setRate(bitsPerSecond: number, nowMs: number): void {
    this.#fill(nowMs);
    this.#bytesPerMs = bitsPerSecond / 8000;
    this.#burstBytes = burstOf(bitsPerSecond);
    this.#tokens = Math.min(this.#tokens, this.#burstBytes);
  }

  /** Takes `bytes` (at most a slice) and returns true, or takes nothing and returns false. */
  take(bytes: number, nowMs: number): boolean {
    this.#fill(nowMs);
    if (this.#tokens < bytes) return false;
    this.#tokens -= bytes;
    return true;
  }

  /** Milliseconds until `bytes` can be taken. */
  waitMs(bytes: number, nowMs: number): number {
    this.#fill(nowMs);
    return Math.max(0, (bytes - this.#tokens) / this.#bytesPerMs);
  }

  #fill(nowMs: number): void {
    const passedMs = Math.max(0, nowMs - this.#filledAt);
    this.#filledAt = nowMs;
    this.#tokens = Math.min(this.#burstBytes, this.#tokens + passedMs * this.#bytesPerMs);
  }
}

function burstOf(bitsPerSecond: number): number {
  return Math.max(LEAST_BURST_BYTES, (bitsPerSecond / 8) * BURST_SECONDS);
}
