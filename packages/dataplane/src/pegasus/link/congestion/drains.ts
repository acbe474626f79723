/**
 * Pauses a link whose round trip stays long, until its own queue is empty. The next segments then measure the floor, and so
 * show whether sending less shortens the delay. Copa tells its own queue from a neighbour's in a similar way (Arun and
 * Balakrishnan, NSDI 2018). Pure.
 */

import { DRAIN_TIMING } from "../../../base/timing/pegasus.ts";
import type { PathEstimate } from "./path-estimator.ts";

/** A drain keeps this share of the data in flight that would fill an empty path. */
const KEPT_SHARE = 0.75;
const FEWEST_SEGMENTS = 2;
/**
 * The time between drains. While a delay is unexplained, that time grows with the age of the delay. Otherwise a drain only
 * checks whether a raised floor has fallen, and the time is the longest.
 */
const PERIOD_ROUND_TRIPS = { fewest: 3, most: 16 } as const;

export class Drains {
  /** When the link last had no unexplained delay, and when it last measured the floor. */
  #explainedAtMs = Number.NEGATIVE_INFINITY;
  #measuredAtMs = Number.NEGATIVE_INFINITY;
  #wallClockMs = 0;
  #drain: { readonly windowBytes: number; readonly untilMs: number } | undefined;

  /** The window of the current drain. */
  get windowBytes(): number | undefined {
    return this.#drain?.windowBytes;
  }

  /**
   * Returns true when a drain has emptied the link's queue.
   * @param usesFloor whether the link's window depends on the floor.
   * @param wallClockMs drains start at multiples of their period, so that links on the same path drain together.
   */
  update(path: PathEstimate, usesFloor: boolean, wallClockMs: number): boolean {
    const { sample, roundTrip, flight, nowMs } = path;
    const periodMs = this.#periodMs(path, usesFloor);
    const isDue = periodMs !== undefined && hasPassedMultiple(periodMs, this.#wallClockMs, wallClockMs);
    this.#wallClockMs = wallClockMs;
    if (this.#drain !== undefined) {
      const hasShrunk = sample.inFlightBytes + sample.unsentBytes <= this.#drain.windowBytes;
      if (!hasShrunk || nowMs < this.#drain.untilMs) return false;
      this.#drain = undefined;
      return true;
    }
    if (!isDue || flight.bytesPerMs === undefined) return false;
    this.#drain = {
      windowBytes: Math.max(FEWEST_SEGMENTS * sample.segmentBytes, KEPT_SHARE * flight.bytesPerMs * roundTrip.leastMs),
      // The other links on the path need as long.
      untilMs: nowMs + roundTrip.currentMs - roundTrip.leastMs,
    };
    return false;
  }

  /** Undefined if the link needs no drain. */
  #periodMs({ sample, roundTrip, nowMs }: PathEstimate, usesFloor: boolean): number | undefined {
    const { currentMs, leastMs, floorMs, noiseMs, isQueued, isStanding, mayBeShifted } = roundTrip;
    if (sample.isIdle || !(isStanding || mayBeShifted)) this.#explainedAtMs = nowMs;
    if (roundTrip.isMeasuring) this.#measuredAtMs = nowMs;
    const ageMs = nowMs - this.#explainedAtMs;
    const longestMs = Math.max(DRAIN_TIMING.steadyPeriodMs, PERIOD_ROUND_TRIPS.most * currentMs);
    if ((isQueued || mayBeShifted) && ageMs >= DRAIN_TIMING.standingMs)
      return Math.min(longestMs, Math.max(PERIOD_ROUND_TRIPS.fewest * currentMs, ageMs / 2));
    const isFloorOld = floorMs > leastMs + noiseMs && nowMs - this.#measuredAtMs >= longestMs / 2;
    return usesFloor && isFloorOld ? longestMs : undefined;
  }
}

/** Rounds the period to a power of two, so that the drains of a longer period coincide with drains of each shorter period. */
function hasPassedMultiple(periodMs: number, fromMs: number, toMs: number): boolean {
  const roundedMs = 2 ** Math.round(Math.log2(periodMs));
  return Math.floor(fromMs / roundedMs) !== Math.floor(toMs / roundedMs);
}
