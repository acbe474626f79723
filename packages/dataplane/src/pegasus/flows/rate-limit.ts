/**
 * Keeps a line's queue short. BBR sends at the highest rate that it has seen lately. Beside other traffic, such as a call, that
 * is a little too much, and the queue grows to a round trip. So a link sends a little less while its packets wait.
 */

/** BBR's view of a path. */
export interface PathModel {
  readonly bytesPerMs: number;
  readonly leastRoundTripMs: number;
  /** BBR wants to send at this multiple of the rate: 2.89 at its start, 1.25 in its regular probes, and else 1 or less. */
  readonly gain: number;
}

/** A delay up to this one is noise. On a slow line, the packets of one burst also wait for each other. */
const NOISE_MS = 8;
const BURST_BYTES = 3000;
/** Low enough to drain a queue, and high enough to keep a share of one that a neighbour fills. */
const DRAINING_SHARE = 0.92;
const PROBING_SHARE = 1.25;
/** A rate that changes by less than this factor has stopped growing. */
const GROWTH = 1.03;

export class RateLimit {
  #grown = { bytesPerMs: 0, atMs: 0 };

  /** The most bytes to send in a millisecond. Undefined if BBR may choose. */
  next({ bytesPerMs, leastRoundTripMs, gain }: PathModel, roundTripMs: number, nowMs: number): number | undefined {
    const isQueued = roundTripMs - leastRoundTripMs > NOISE_MS + BURST_BYTES / bytesPerMs;
    if (!isQueued || bytesPerMs > GROWTH * this.#grown.bytesPerMs) this.#grown = { bytesPerMs, atMs: nowMs };
    if (!isQueued) return undefined;
    // BBR's start ends three round trips after the line is full. Meanwhile it would overflow most queues.
    const isFull = gain > PROBING_SHARE && nowMs - this.#grown.atMs > roundTripMs / 2;
    return (gain > 1 && !isFull ? PROBING_SHARE : DRAINING_SHARE) * bytesPerMs;
  }
}
