/**
 * What a worker knows about the rate of one path, in the direction of sending. The knowledge outlives the path's links.
 * Pure.
 *
 * Any delivery shows that the path has at least that rate. Only a delivery over a **full** path, which queues or drops
 * packets, shows that it has no more.
 */

import type { KnownRate } from "../../../base/path-reports.ts";

export interface Delivery {
  readonly bytesPerMs: number;
  readonly isPathFull: boolean;
  /** Whether the path dropped packets before it had a queue, as a policer does. */
  readonly isShallow?: boolean;
  /** Whether the link had more to send. */
  readonly wasBacklogged: boolean;
}

export interface RateState {
  /** 0 until the path has delivered enough for a measurement. */
  readonly bytesPerMs: number;
  /** Whether the path is known to have no more than that rate. */
  readonly isLimit: boolean;
  /** Whether the path drops packets at its limit before it has a queue. */
  readonly isShallow: boolean;
}

/** The rate of a full path is the median of this many deliveries, because a single stall or burst distorts a delivery. */
const DELIVERIES = { fewest: 3, most: 5 } as const;
/** A path that delivers this multiple of its last limit, and is not full, has an unknown limit again. */
const OUTGROWN_FACTOR = 1.15;
/** Below this share of the known rate, a link without a backlog has only met the queue of other traffic. */
const OWN_QUEUE_SHARE = 0.8;
/** A path whose round trip has changed by more than this factor is another path. */
const SAME_PATH_FACTOR = 2;
/** Smaller changes of the round trip are noise. */
const NOISE_MS = 5;

export class PathRate {
  #isShallow = false;
  #bytesPerMs = 0;
  /** The rate at which the path was last full. Undefined if the rate is only a lower bound. */
  #limitPerMs: number | undefined;
  #recentPerMs: readonly number[] = [];
  #baseMs: number | undefined;

  constructor(known?: KnownRate) {
    if (known === undefined) return;
    this.#baseMs = known.baseMs;
    this.restore({ ...known, isShallow: false });
  }

  /** 0 until the path has delivered enough for a measurement. */
  get bytesPerMs(): number {
    return this.#bytesPerMs;
  }

  get state(): RateState {
    return { bytesPerMs: this.#bytesPerMs, isLimit: this.#limitPerMs !== undefined, isShallow: this.#isShallow };
  }

  /** Returns to an earlier state, unless the path has delivered more since. */
  restore({ bytesPerMs, isLimit, isShallow }: RateState): void {
    if (bytesPerMs < this.#bytesPerMs) return;
    this.#bytesPerMs = bytesPerMs;
    this.#isShallow = isShallow;
    this.#limitPerMs = isLimit ? bytesPerMs : undefined;
    this.#recentPerMs = isLimit ? Array.from({ length: DELIVERIES.most }, () => bytesPerMs) : [];
  }

  /** Takes the round trip of a new link. Forgets the rate if that link cannot be on the same path. */
  confirm(baseMs: number): void {
    const knownMs = this.#baseMs ?? baseMs;
    this.#baseMs = baseMs;
    if (Math.max(knownMs, baseMs) <= SAME_PATH_FACTOR * Math.min(knownMs, baseMs) + NOISE_MS) return;
    this.#bytesPerMs = 0;
    this.#forgetLimit();
  }

  note({ bytesPerMs, isPathFull, isShallow = false, wasBacklogged }: Delivery): void {
    if (isPathFull && (wasBacklogged || bytesPerMs >= OWN_QUEUE_SHARE * this.#bytesPerMs)) {
      this.#isShallow = isShallow;
      this.#noteLimited(bytesPerMs);
      return;
    }
    // This delivery disproves lower limits, which a burst of loss can feign.
    const provenPerMs = Math.min(bytesPerMs, this.#bytesPerMs) / OUTGROWN_FACTOR;
    this.#recentPerMs = this.#recentPerMs.filter((rate) => rate >= provenPerMs);
    if (bytesPerMs > this.#bytesPerMs) this.#noteFaster(bytesPerMs);
  }

  #noteLimited(bytesPerMs: number): void {
    const median = this.#addToMedian(bytesPerMs);
    if (this.#recentPerMs.length < DELIVERIES.fewest) {
      this.#bytesPerMs = Math.max(this.#bytesPerMs, bytesPerMs);
      return;
    }
    this.#bytesPerMs = median;
    this.#limitPerMs = median;
  }

  #noteFaster(bytesPerMs: number): void {
    if (this.#limitPerMs === undefined) {
      this.#bytesPerMs = bytesPerMs;
      return;
    }
    this.#bytesPerMs = this.#addToMedian(bytesPerMs);
    if (this.#bytesPerMs > OUTGROWN_FACTOR * this.#limitPerMs) this.#forgetLimit();
  }

  #addToMedian(bytesPerMs: number): number {
    this.#recentPerMs = [...this.#recentPerMs, bytesPerMs].slice(-DELIVERIES.most);
    return this.#recentPerMs.toSorted((a, b) => a - b)[this.#recentPerMs.length >> 1] ?? bytesPerMs;
  }

  #forgetLimit(): void {
    this.#limitPerMs = undefined;
    this.#recentPerMs = [];
  }
}
