/**
 * Decides when a bulk link restarts BBR. After a fade or an outage, BBR raises its estimate by only a quarter in eight round trips.
 * A link lives for days, so even a new download would inherit that estimate. BBR's start doubles it in each round trip. Pure.
 */

import type { PathModel } from "./rate-limit.ts";

/** The estimate is suspect below this share of the link's best rate. */
const SUSPECT_SHARE = 0.4;
/** A round trip up to this multiple of the least one shows that the path is not full. */
const CALM_FACTOR = 1.5;
/** The gain of BBR's regular probes. Its start has a higher one. */
const PROBING_GAIN = 1.25;
const RESTART_EVERY = { leastMs: 1000, roundTrips: 10 } as const;

export class StaleEstimate {
  #bestBytesPerMs = 0;
  #restartedAtMs = Number.NEGATIVE_INFINITY;

  /** Call it while data waits for the path. Returns true if BBR should start again now. */
  needsRestart(model: PathModel, roundTripMs: number, nowMs: number): boolean {
    this.#bestBytesPerMs = Math.max(this.#bestBytesPerMs, model.bytesPerMs);
    const isSuspect = model.gain <= PROBING_GAIN && model.bytesPerMs < SUSPECT_SHARE * this.#bestBytesPerMs;
    const isCalm = roundTripMs <= CALM_FACTOR * model.leastRoundTripMs;
    const pauseMs = Math.max(RESTART_EVERY.leastMs, RESTART_EVERY.roundTrips * roundTripMs);
    if (!isSuspect || !isCalm || nowMs - this.#restartedAtMs < pauseMs) return false;
    this.#restartedAtMs = nowMs;
    // If the path has really become slower, the restarts end after a few attempts.
    this.#bestBytesPerMs /= 2;
    return true;
  }
}
