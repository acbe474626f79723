/**
 * Keeps the queue at a path's bottleneck short. Several BBR connections on one path overestimate their shares, and keep
 * it filled (Hock, Bless, Zitterbart: "Experimental Evaluation of BBR Congestion Control", 2017). Every other packet on
 * that path then waits, or is dropped. So each link sends a little slower while its round trip is too long.
 */

/** The kernel's measurements of one link. */
export interface DrainSample {
  /** Smoothed round-trip time. */
  readonly roundTripMs: number;
  /** The rate at which the kernel sends now. */
  readonly bytesPerMs: number;
  /** The rate at which the other side has received lately. */
  readonly deliveredBytesPerMs: number;
  /** Whether the other side has acknowledged everything. */
  readonly isIdle: boolean;
}

/** A queue is long if packets wait in it for this share of the base round trip. */
const QUEUE_SHARE = 0.25;
/** Busy hosts cause shorter delays without any queue. */
const MIN_QUEUE_MS = 4;
/** A queue that lasts at most this long comes from a burst and drains by itself. */
const BURST_MS = 40;
/** Shorter than the ten round trips for which BBR remembers the bandwidth, so that a futile drain does not lower it. */
const DRAIN_ROUND_TRIPS = 6;

interface Drain {
  readonly bytesPerMs: number;
  /** The round-trip time at its start. */
  readonly fromMs: number;
  readonly endsAt: number;
}

export class QueueDrain {
  /** The round-trip time without the queue that this host causes. */
  #baseMs = Number.POSITIVE_INFINITY;
  /** When the queue was last short. */
  #shortAt = 0;
  #drain: Drain | undefined;

  /** The highest rate to send at from now on, in bytes per millisecond. Undefined if there is no limit. */
  limit(sample: DrainSample, nowMs: number): number | undefined {
    this.#baseMs = Math.min(this.#baseMs, sample.roundTripMs);
    const queueMs = sample.roundTripMs - this.#baseMs;
    if (sample.isIdle || queueMs < Math.max(MIN_QUEUE_MS, this.#baseMs * QUEUE_SHARE)) {
      this.#shortAt = nowMs;
      this.#drain = undefined;
    } else if (this.#drain === undefined) {
      if (nowMs - this.#shortAt > BURST_MS) this.#drain = drainOf(sample, queueMs, nowMs);
    } else if (nowMs > this.#drain.endsAt) {
      // Other senders fill the queue, or the path has changed. Slowing down any longer would starve this link.
      if (sample.roundTripMs >= this.#drain.fromMs) this.#baseMs = this.#drain.fromMs;
      // BBR must see the full rate again before the next drain.
      this.#shortAt = nowMs + sample.roundTripMs;
      this.#drain = undefined;
    }
    return this.#drain?.bytesPerMs;
  }
}

/** A drain that empties the queue within three round trips. It leaves more than two thirds of the present rate. */
function drainOf({ roundTripMs, bytesPerMs, deliveredBytesPerMs }: DrainSample, queueMs: number, nowMs: number): Drain {
  // After a loss, the delivery rate can be far too low. BBR paces at less than three times its estimate.
  const present = Math.max(deliveredBytesPerMs, bytesPerMs / 3);
  return {
    bytesPerMs: present * (1 - queueMs / roundTripMs / 3),
    fromMs: roundTripMs,
    endsAt: nowMs + DRAIN_ROUND_TRIPS * roundTripMs,
  };
}
