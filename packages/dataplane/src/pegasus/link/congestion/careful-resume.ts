/**
 * Lets a new or rested bulk link send at the known rate of its path, after Careful Resume (RFC 9959). Pure.
 *
 * BBR restarts with its congestion window, but without its model of the path. Its startup phase would pace at 2.89
 * times the rate and overflow the queue, so the link is held just above the known rate. That rate follows the first
 * acknowledgements, so the link retreats within a round trip if the path has become slower. BBR takes over when it has
 * measured the path itself, or when the path proves faster.
 *
 * A restart also postpones BBR's next measurement of the round trip, which would stall a transfer for a round trip.
 */

import { CAREFUL_RESUME_TIMING, SHORTEST_PATH_MS } from "../../../base/timing/pegasus.ts";
import { OUTGROWN_FACTOR, type PathRate } from "./path-rate.ts";
import type { BbrModel } from "./rate-limit.ts";

export interface ResumeSample {
  readonly leastRoundTripMs: number;
  readonly segmentBytes: number;
  readonly windowBytes: number;
  readonly inFlightBytes: number;
  readonly unsentBytes: number;
}

/**
 * Multiples of the known rate: for a path that has never been full, that was full at this rate, that would
 * drop the packets of a probe, and that is full now.
 */
const GAIN = { searching: 2, probing: 1.1, holding: 0.99, draining: 0.95 } as const;
/** BBR's gain exceeds this value only in its startup phase, in which it is 0 until the first acknowledgement. */
const STARTUP_GAIN = 2;
/** Smaller amounts are acknowledgements of the other direction's transfers. */
const TRANSFER_BYTES = 1024;
/** BBR's window while it measures the round trip. That is less than a new connection has, however slow the path is. */
const MEASURING_SEGMENTS = 4;

export class CarefulResume {
  readonly #rate: PathRate;
  /** The rate with which the link has resumed. 0 if BBR has taken over. */
  #resumedPerMs: number;
  #transferredAtMs = Number.NEGATIVE_INFINITY;
  /** Whether this transfer probes even a shallow path, and when a transfer last did. */
  #isProbeDue = false;
  #probedAtMs: number | undefined;

  /** Create it with the link. */
  constructor(rate: PathRate) {
    this.#rate = rate;
    this.#resumedPerMs = rate.bytesPerMs;
  }

  /** Call it before a write. Returns true if the link has rested, and BBR should restart now. */
  needsRestart(sample: ResumeSample, writeBytes: number, nowMs: number): boolean {
    const { leastRoundTripMs, segmentBytes, windowBytes, inFlightBytes, unsentBytes } = sample;
    // On a slow path, one write takes longer than a rest.
    const isBusy = unsentBytes >= TRANSFER_BYTES || inFlightBytes >= 32 * TRANSFER_BYTES;
    const hasRested = !isBusy && nowMs - this.#transferredAtMs >= CAREFUL_RESUME_TIMING.restMs;
    if (writeBytes >= TRANSFER_BYTES) this.#transferredAtMs = nowMs;
    // BBR shrinks its window during a measurement or a recovery, and a restart would lose the window to restore.
    const isMeasuring = windowBytes <= MEASURING_SEGMENTS * segmentBytes;
    const hasWindow = !isMeasuring && 2 * windowBytes >= this.#rate.bytesPerMs * leastRoundTripMs;
    if (!hasRested || !hasWindow || this.#rate.bytesPerMs === 0 || leastRoundTripMs < SHORTEST_PATH_MS) return false;
    this.#resumedPerMs = this.#rate.bytesPerMs;
    this.#probedAtMs ??= nowMs;
    this.#isProbeDue = nowMs - this.#probedAtMs >= CAREFUL_RESUME_TIMING.shallowProbeEveryMs;
    if (this.#isProbeDue && writeBytes >= TRANSFER_BYTES) this.#probedAtMs = nowMs;
    return true;
  }

  /** Returns the rate limit in bytes per millisecond. Undefined if the link is not resuming. */
  limit({ gain }: Pick<BbrModel, "gain">, sample: ResumeSample, isPathFull: boolean): number | undefined {
    const { leastRoundTripMs, windowBytes } = sample;
    const { bytesPerMs, isLimit, isShallow } = this.#rate;
    const isStarting = gain === 0 || gain > STARTUP_GAIN;
    const isOutgrown = !isLimit && !isPathFull && bytesPerMs > OUTGROWN_FACTOR * this.#resumedPerMs;
    if (!isStarting || isOutgrown || leastRoundTripMs < SHORTEST_PATH_MS) this.#resumedPerMs = 0;
    if (this.#resumedPerMs === 0) return undefined;
    if (isPathFull) return GAIN.draining * bytesPerMs;
    if (isLimit) return (isShallow && !this.#isProbeDue ? GAIN.holding : GAIN.probing) * bytesPerMs;
    // The rate may only be that of a trickle, so the link may always send one window in a round trip.
    return Math.max(GAIN.searching * bytesPerMs, windowBytes / leastRoundTripMs);
  }
}
