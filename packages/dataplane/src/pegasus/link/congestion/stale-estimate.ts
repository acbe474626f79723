/**
 * Decides when a bulk link restarts BBR. After burst loss or an outage, BBR raises its estimate by only a quarter in
 * eight round trips. A link lives for days, so even a new download would inherit that estimate. BBR's startup phase
 * doubles the estimate in each round trip. Pure.
 */

import type { BbrModel } from "./rate-limit.ts";

/** The estimate is suspect below this share of the link's best rate. */
const SUSPECT_SHARE = 0.4;
/** A round trip up to this multiple of the minimum round trip shows that the path is not full. */
const CALM_FACTOR = 1.5;
/** The gain of BBR's regular probes. Its startup phase has a higher gain. */
const PROBING_GAIN = 1.25;
/**
 * A restart makes BBR adopt TCP's minimum round trip, which covers five minutes, and keep it for ten seconds. BBR's
 * window spans two such round trips, so it stalls on a path that has become longer than that.
 */
const WINDOW_ROUND_TRIPS = 2;
const RESTART_EVERY = { leastMs: 1000, roundTrips: 10 } as const;

/** TCP's own measurements, which survive a restart of BBR. */
export interface RoundTrips {
  readonly roundTripMs: number;
  readonly leastRoundTripMs: number;
}

export class StaleEstimate {
  #bestBytesPerMs = 0;
  #restartedAtMs = Number.NEGATIVE_INFINITY;

  /** Call it while data waits for the path. Returns true if BBR should restart now. */
  needsRestart(model: BbrModel, { roundTripMs, leastRoundTripMs }: RoundTrips, nowMs: number): boolean {
    this.#bestBytesPerMs = Math.max(this.#bestBytesPerMs, model.bytesPerMs);
    const isSuspect = model.gain <= PROBING_GAIN && model.bytesPerMs < SUSPECT_SHARE * this.#bestBytesPerMs;
    const isCalm = roundTripMs <= CALM_FACTOR * model.leastRoundTripMs;
    const hasBecomeLonger = model.leastRoundTripMs > WINDOW_ROUND_TRIPS * leastRoundTripMs;
    const pauseMs = Math.max(RESTART_EVERY.leastMs, RESTART_EVERY.roundTrips * roundTripMs);
    if (!isSuspect || !isCalm || hasBecomeLonger || nowMs - this.#restartedAtMs < pauseMs) return false;
    this.#restartedAtMs = nowMs;
    // Halve the best rate, so that the restarts end after a few attempts if the path has really become slower.
    this.#bestBytesPerMs /= 2;
    return true;
  }
}
