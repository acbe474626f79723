/**
 * Holds a link below the path's rate for a while after a short queue has overflowed. Pure.
 *
 * BBR probes for a higher rate every eight round trips, and ignores the losses. A queue that is too short to show as a delay
 * overflows in each probe. That costs a call its packets, and a neighbour its share.
 */

import { SHORTEST_PATH_MS } from "../../../base/timing/pegasus.ts";
import { isStarting } from "./pacing.ts";
import type { PathEstimate } from "./path-estimator.ts";
import type { BbrModel } from "./tcp-sample.ts";

/**
 * The share of the path's rate that the link keeps, and the share that it regains in each round trip. Beside a call, it
 * regains nothing.
 */
const SHARE = { kept: 0.92, regained: 0.0015 } as const;
/** How long a back-off lasts, and how long BBR may then probe although it loses single packets. */
const ROUND_TRIPS = { held: 64, probing: 16 } as const;
/** A packet that is lost while the round trip is this close to the floor cannot have met a full queue. */
const LEAST_QUEUE_MS = 4;

export class BackOff {
  #overflowedAtMs = Number.NEGATIVE_INFINITY;
  #lostSegments = 0;

  /** Returns the highest pace in bytes per millisecond, or undefined. */
  limit(
    { sample, roundTrip, rate, fullness, nowMs }: PathEstimate,
    model: BbrModel,
    isYielding: boolean,
  ): number | undefined {
    const hasLost = sample.lostSegments > this.#lostSegments;
    this.#lostSegments = sample.lostSegments;
    const { currentMs, floorMs } = roundTrip;
    // Until BBR's startup has ended, a rate that is only a lower bound may be far too low.
    const isRateKnown = rate.isLimit || (rate.bytesPerMs > 0 && !isStarting(model));
    if (!isRateKnown || floorMs < SHORTEST_PATH_MS) return undefined;
    // A single loss may be random. It counts only beside a call, and never keeps BBR from finding a higher rate.
    const mayCountLoss = isYielding && this.#roundTripsAt(nowMs, floorMs) > ROUND_TRIPS.held + ROUND_TRIPS.probing;
    const hasMetQueue = mayCountLoss && hasLost && currentMs > floorMs + LEAST_QUEUE_MS;
    if (hasMetQueue || (fullness === "dropping" && rate.isShallow)) this.#overflowedAtMs = nowMs;
    const roundTrips = this.#roundTripsAt(nowMs, floorMs);
    if (roundTrips >= ROUND_TRIPS.held) return undefined;
    return (SHARE.kept + (isYielding ? 0 : SHARE.regained * roundTrips)) * rate.bytesPerMs;
  }

  #roundTripsAt(nowMs: number, floorMs: number): number {
    return (nowMs - this.#overflowedAtMs) / floorMs;
  }
}
