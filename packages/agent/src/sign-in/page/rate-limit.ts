import { TokenBucket } from "@arctic/core/internal/base";

/** The number of buckets is bounded, because visitors choose their own addresses. */
const MAX_BUCKETS = 10_000;

/** A token bucket for each key. Pure. */
export class RateLimit {
  readonly #burst: number;
  readonly #refillMs: number;
  /** The most recently used bucket comes last. */
  readonly #bucketByKey = new Map<string, TokenBucket>();

  /** @param refillMs the time in which a bucket gains one token */
  constructor(burst: number, refillMs: number) {
    this.#burst = burst;
    this.#refillMs = refillMs;
  }

  /** Takes a token. Returns false if the bucket is empty. */
  take(key: string, nowMs: number): boolean {
    const buckets = this.#bucketByKey;
    const bucket = buckets.get(key) ?? new TokenBucket(this.#burst, 1 / this.#refillMs);
    if (!bucket.take(1, nowMs)) return false;
    buckets.delete(key);
    buckets.set(key, bucket);
    for (const [oldest, its] of buckets) {
      if (its.waitMs(this.#burst, nowMs) > 0 && buckets.size <= MAX_BUCKETS) break;
      buckets.delete(oldest);
    }
    return true;
  }
}
