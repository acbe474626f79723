/**
 * Limits BBR's pace, and decides when BBR restarts. Pure.
 *
 * A rested link restarts BBR, which keeps its congestion window but loses its model of the path. BBR's startup phase would
 * pace at almost three times the path's rate and overflow the queue, so the link is held just above the known rate, after
 * Careful Resume (RFC 9959). That rate follows the first acknowledgements. A restart also postpones BBR's next measurement
 * of the round trip, which would stall a transfer for a round trip.
 */

import { PACING_TIMING, SHORTEST_PATH_MS } from "../../../base/timing/pegasus.ts";
import type { PathEstimate } from "./path-estimator.ts";
import type { BbrModel } from "./tcp-sample.ts";

/** Multiples of the path's rate: for a path that is full, and for a path that has never been full. */
const GAIN = { draining: 0.95, searching: 2 } as const;
/**
 * The share by which a link exceeds the rate at which the path was last full. It doubles with each round trip in which the
 * path is not full. A path without a queue drops the excess.
 */
const EXCESS = { usual: 0.1, shallow: 0.01 } as const;
/** BBR's gain exceeds this value only in its startup phase. */
const STARTUP_GAIN = 2;
/** Smaller amounts are acknowledgements of the other direction's transfers. */
const TRANSFER_BYTES = 1024;
/** BBR's window while it measures the round trip. That is less than a new connection has, however slow the path is. */
const MEASURING_SEGMENTS = 4;

export const isStarting = ({ gain }: BbrModel): boolean => gain === 0 || gain > STARTUP_GAIN;

export class Pacing {
  #transferredAtMs = Number.NEGATIVE_INFINITY;
  /** Since when the link has had data to send, and the path has not been full. */
  #probingFromMs = 0;
  #hadLimit = false;

  /** Call it before a write. Returns true if the link has rested, and BBR should restart now. */
  resumes(path: PathEstimate, writeBytes: number): boolean {
    const { sample, rate, nowMs } = path;
    // On a slow path, one write takes longer than a rest.
    const isBusy = sample.unsentBytes >= TRANSFER_BYTES || sample.inFlightBytes >= 32 * TRANSFER_BYTES;
    const hasRested = !isBusy && nowMs - this.#transferredAtMs >= PACING_TIMING.restMs;
    if (writeBytes >= TRANSFER_BYTES) this.#transferredAtMs = nowMs;
    return hasRested && 2 * sample.windowBytes >= rate.bytesPerMs * sample.leastRoundTripMs && mayRestart(path);
  }

  /**
   * Returns true once when the path has delivered more than its known limit, and BBR should restart. BBR takes a limited
   * pace for a full path, ends its startup phase, and then gains only a quarter in eight round trips.
   */
  hasOutgrownLimit(path: PathEstimate, model: BbrModel | undefined): boolean {
    const isOutgrown = this.#hadLimit && !path.rate.isLimit;
    this.#hadLimit = path.rate.isLimit;
    return isOutgrown && model !== undefined && !isStarting(model) && mayRestart(path);
  }

  /**
   * Returns the highest pace in bytes per millisecond. Undefined if BBR may choose the pace.
   * @param model undefined if BBR has no model, because it restarts or does not run.
   */
  limit({ sample, roundTrip, rate, fullness, nowMs }: PathEstimate, model: BbrModel | undefined): number | undefined {
    if (fullness !== "no" || roundTrip.isMeasuring) this.#probingFromMs = nowMs;
    if (model !== undefined && !isStarting(model)) return undefined;
    if (rate.bytesPerMs === 0 || roundTrip.leastMs < SHORTEST_PATH_MS) return undefined;
    if (fullness !== "no") return GAIN.draining * rate.bytesPerMs;
    // The rate may only be that of a trickle, so the link may always send one window in a round trip.
    if (!rate.isLimit) return Math.max(GAIN.searching * rate.bytesPerMs, sample.windowBytes / roundTrip.floorMs);
    // The verdict on a pace takes a round trip, and a measurement.
    const verdicts = Math.floor((nowMs - this.#probingFromMs) / (roundTrip.floorMs + PACING_TIMING.verdictMs));
    const excess = (rate.isShallow ? EXCESS.shallow : EXCESS.usual) * 2 ** verdicts;
    return Math.min(GAIN.searching, 1 + excess) * rate.bytesPerMs;
  }
}

function mayRestart({ sample, rate }: PathEstimate): boolean {
  // BBR shrinks its window during a measurement or a recovery, and a restart would lose the window to restore.
  const isMeasuring = sample.windowBytes <= MEASURING_SEGMENTS * sample.segmentBytes;
  return !isMeasuring && rate.bytesPerMs > 0 && sample.leastRoundTripMs >= SHORTEST_PATH_MS;
}
