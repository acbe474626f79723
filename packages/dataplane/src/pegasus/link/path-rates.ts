import { setLatest } from "@arctic/core/internal/base";
import { type KnownRate, MOST_KNOWN_RATES, type PathEnds, pathKeyOf } from "../../base/path-reports.ts";
import { PathRate } from "./congestion/path-rate.ts";

/** The rates of this worker's paths. All links between the same two addresses share a rate. */

/** Ordered from the least to the most recently linked path. */
const rateByPath = new Map<string, PathRate>();

export function pathRateOf(ends: PathEnds): PathRate {
  const key = pathKeyOf(ends);
  const rate = rateByPath.get(key) ?? new PathRate();
  setLatest(rateByPath, key, rate, MOST_KNOWN_RATES);
  return rate;
}

/** Adopts what earlier workers have measured, for the paths that this worker has not used yet. */
export function adoptPathRates(known: readonly KnownRate[]): void {
  for (const rate of known) if (!rateByPath.has(pathKeyOf(rate))) rateByPath.set(pathKeyOf(rate), new PathRate(rate));
}
