/** Tells the jitter of a path from the queue that shows that the path is full. Pure. */

import { QUEUE_TIMING } from "../../../base/timing/pegasus.ts";

/** Long paths have more jitter. A sender that exceeds the path's rate soon builds a longer queue than this. */
const ROUND_TRIP_SHARE = 0.1;

/** The longest delay beyond the minimum round trip that does not prove a full path. */
export function toleratedJitterMs(leastRoundTripMs: number): number {
  return Math.max(QUEUE_TIMING.noiseMs, ROUND_TRIP_SHARE * leastRoundTripMs);
}
