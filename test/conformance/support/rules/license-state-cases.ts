import { HOUR_MS, MINUTE_MS } from "../../../../packages/core/src/base/time.ts";
import {
  advanceLicense,
  type LicenseProgress,
  type LicenseState,
  renewedLicense,
} from "../../../../packages/core/src/license/license-state.ts";

const TICK = 10 * MINUTE_MS;

/** How a peer's license state tracks the state implied by the license's dates. */
export function licenseStateVectors() {
  return {
    description:
      "`steps`: the progress of a license's state after one check: `from` and `to` are {state, behind_ms}. `runs`: one check every 10 minutes; the state after each. `renewals`: the state after another license was adopted. `by_dates` is the state that the license's dates give.",
    steps: [
      step("nothing to do", "valid", 0, "valid", TICK, []),
      step("the dates give a later state: time is counted", "valid", 0, "warning", TICK, []),
      step("not yet an hour", "valid", HOUR_MS - TICK - 1, "warning", TICK, []),
      step("an hour", "valid", HOUR_MS - TICK, "warning", TICK, []),
      step("one step at most, even if the dates give a much later state", "valid", HOUR_MS, "suspended", TICK, []),
      step("a clock that jumps a year counts 10 minutes", "valid", 0, "suspended", 365 * 24 * HOUR_MS, []),
      step("a clock that goes back counts nothing", "valid", TICK, "warning", -TICK, []),
      step("back at once", "suspended", 0, "valid", TICK, []),
      step("back at once, and the counted time is reset", "warning", TICK, "valid", TICK, []),
      step("the clock is 10 minutes off", "valid", HOUR_MS, "warning", TICK, [TICK]),
      step("the clock is more than 10 minutes off", "valid", HOUR_MS, "warning", TICK, [TICK + 1]),
      step("the clock is more than 10 minutes ahead", "valid", HOUR_MS, "warning", TICK, [-TICK - 1]),
      step("a wrong clock does not move the state back either", "grace", 0, "valid", TICK, [2 * TICK]),
      step("one bad neighbour of three is outvoted", "valid", HOUR_MS, "warning", TICK, [9 * TICK, 0, 5]),
      step("two bad neighbours of three outvote", "valid", HOUR_MS, "warning", TICK, [9 * TICK, 0, 9 * TICK]),
      step("the upper median of an even number counts", "valid", HOUR_MS, "warning", TICK, [0, 9 * TICK]),
      step("the order of the neighbours does not matter", "valid", HOUR_MS, "warning", TICK, [9 * TICK, -9 * TICK, 1]),
    ],
    runs: [
      run("six checks for each step", "valid", "suspended", 26),
      run("not beyond the state that the dates give", "valid", "grace", 15),
    ],
    renewals: [
      renewal("a later end: back at once", "read_only", TICK, "valid"),
      renewal("an earlier end: followed step by step", "valid", TICK, "grace"),
      renewal("the same state: unchanged", "warning", TICK, "warning"),
    ],
  };
}

function step(
  name: string,
  state: LicenseState,
  behindMs: number,
  byDates: LicenseState,
  elapsedMs: number,
  skewsMs: number[],
) {
  return {
    name,
    from: written({ state, behindMs }),
    by_dates: byDates,
    elapsed_ms: elapsedMs,
    skews_ms: skewsMs,
    to: written(advanceLicense({ state, behindMs }, { byDates, elapsedMs, skewsMs })),
  };
}

function run(name: string, state: LicenseState, byDates: LicenseState, looks: number) {
  const states: LicenseState[] = [];
  let progress: LicenseProgress = { state, behindMs: 0 };
  for (let look = 0; look < looks; look += 1) {
    progress = advanceLicense(progress, { byDates, elapsedMs: TICK, skewsMs: [] });
    states.push(progress.state);
  }
  return { name, from: written({ state, behindMs: 0 }), by_dates: byDates, states };
}

function renewal(name: string, state: LicenseState, behindMs: number, byDates: LicenseState) {
  const to = written(renewedLicense({ state, behindMs }, byDates));
  return { name, from: written({ state, behindMs }), by_dates: byDates, to };
}

function written({ state, behindMs }: LicenseProgress) {
  return { state, behind_ms: behindMs };
}
