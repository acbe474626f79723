import { describe, expect, it } from "vitest";
import { historyOf } from "./membership/history.ts";
import { play } from "./membership/play.ts";
import { REGRESSIONS } from "./membership/regressions.ts";

/** `npm run simulate -- --scenario membership --seeds 30000` runs a longer search. */
const SEEDS = 30;

describe.each([
  ["honest", false],
  ["hostile", true],
] as const)("cluster membership in %s histories", (_, isHostile) => {
  it("converges on all members after partitions heal", () => {
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const flags = isHostile ? "--hostile --verbose" : "--verbose";
      const replay = `npm run simulate -- --scenario membership --seed ${seed} ${flags}`;
      expect(play(historyOf(seed, isHostile)).violations, replay).toEqual([]);
    }
  });
});

describe("histories that once did not converge", () => {
  it.each(Object.entries(REGRESSIONS))("%s", (_, history) => {
    expect(play(history).violations).toEqual([]);
  });
});
