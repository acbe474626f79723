/** Backoff and rate limits for all of Arctic's packages. Callers pass the time, in monotonic milliseconds. */

/** Exponential backoff: the pause doubles with each earlier pause. */
export function backoffMs(earlierPauses: number, firstMs: number, longestMs = Number.POSITIVE_INFINITY): number {
  return Math.min(longestMs, firstMs * 2 ** earlierPauses);
}

/** Rounding must not withhold a token that is due. */
const TOLERANCE = 1e-9;

export class TokenBucket {
  #depth: number;
  #tokensPerMs: number;
  #tokens: number;
  #filledAt: number | undefined;

  /** The bucket starts full. Without a rate, only `add` fills it. */
  constructor(depth: number, tokensPerMs = 0) {
    this.#depth = depth;
    this.#tokensPerMs = tokensPerMs;
    this.#tokens = depth;
  }

  /** The tokens at the time of the last call. */
  get tokens(): number {
    return this.#tokens;
  }

  resize(depth: number, tokensPerMs: number, now: number): void {
    this.#depth = depth;
    this.#fill(now);
    this.#tokensPerMs = tokensPerMs;
  }

  /** A negative count may leave a debt. */
  add(count: number): void {
    this.#tokens = Math.min(this.#depth, this.#tokens + count);
  }

  /** Takes all `count` tokens, or none. */
  take(count: number, now: number): boolean {
    if (this.waitMs(count, now) > 0) return false;
    this.#tokens -= count;
    return true;
  }

  /** The time until the bucket holds `count` tokens. */
  waitMs(count: number, now: number): number {
    this.#fill(now);
    const missing = count - this.#tokens;
    return missing < TOLERANCE ? 0 : missing / this.#tokensPerMs;
  }

  #fill(now: number): void {
    this.add(Math.max(0, now - (this.#filledAt ?? now)) * this.#tokensPerMs);
    this.#filledAt = now;
  }
}
