import { describe, expect, test } from "vitest";
import { type Options, simulate } from "./simulated-lines.ts";
import { type Line, randomFrom } from "./simulated-network.ts";

const ROUND_TRIP_MS = 60;
const SEEDS = Array.from({ length: Number(process.env.ARCTIC_TEST_SEEDS ?? 9) }, (_, seed) => seed);

function lossyLine(seed = 1, roundTripMs = ROUND_TRIP_MS): Line {
  const random = randomFrom(seed);
  return { mbit: 20, roundTripMs, dead: [], isLost: () => random(100) < 3 };
}

/** Measures in simulated time, and ignores the first two seconds. */
function converse(line: Line, flows: number, options: Options = {}) {
  const { time, talk, entry } = simulate([line], options);
  const talks = Array.from({ length: flows }, () => talk(100));
  time.run(12_000);
  expect(talks.map(({ outcome, waitsMs }) => [outcome, waitsMs.length])).toEqual(talks.map(() => ["ended", 100]));
  const waits = talks.flatMap(({ waitsMs }) => waitsMs.slice(20));
  return { delayMs: waits.reduce((sum, ms) => sum + ms) / waits.length - ROUND_TRIP_MS, links: entry.counts[0]?.open };
}

describe("message channels", () => {
  test.each([{}, { hidden: 1 }])("spare 40 flows most of each other's losses, with %j", (options) => {
    const shared = converse({ ...lossyLine(), hidesLoss: true }, 40);
    const spread = converse(lossyLine(), 40, options);
    expect([shared.links, spread.links]).toEqual([2, 10]);
    expect(spread.delayMs).toBeLessThan(shared.delayMs / 3);
  });

  test.each([
    ["a clean line", { mbit: 20, roundTripMs: ROUND_TRIP_MS, dead: [] }, 40],
    ["a short line", lossyLine(1, 1), 40],
    ["a few flows", lossyLine(), 5],
  ])("are not opened for %s", (_, line, flows) => {
    expect(converse(line, flows).links).toBe(2);
  });

  test.each(SEEDS)("lose and change nothing when lines are cut, beside downloads (seed %i)", (seed) => {
    const random = randomFrom(seed);
    const lines = Array.from({ length: 1 + (seed % 3) }, (_, at) => lossyLine(seed + at, 10 + random(150)));
    const places = { owner: random(2), ...[{}, { hidden: 0 }, { hidden: 1 }][random(3)] };
    const { time, talk, open, entry } = simulate(lines, { seed, ...places });
    const talks = Array.from({ length: 24 }, () => talk(300));
    time.run(4000);
    expect(entry.counts[0]?.open).toBeGreaterThan(5);
    const downloads = Array.from({ length: 12 }, () => {
      Object.assign(lines[random(lines.length)] ?? {}, { dead: [[], [], [0], [1], [0, 1]][random(5)] });
      time.run(random([100, 1500, 1500, 15_000][random(4)] ?? 0));
      return open(0, random(2 ** 20));
    });
    for (const line of lines) line.dead = [];
    time.run(90_000);
    expect(talks.map(({ outcome, waitsMs }) => [outcome, waitsMs.length])).toEqual(talks.map(() => ["ended", 300]));
    expect(downloads.map(({ near }) => near?.outcome)).toEqual(downloads.map(() => "ended"));
    expect(entry.linksTo("exit")?.mux?.flowCount).toBe(0);
  });

  test("pause for less than a second if the best of two lines dies", () => {
    const first = lossyLine(1, 20);
    const second = lossyLine(2, 40);
    const { time, talk } = simulate([first, second]);
    const talks = Array.from({ length: 24 }, () => talk(60));
    time.run(3000);
    first.dead = [0, 1];
    time.run(5000);
    expect(talks.map(({ outcome }) => outcome)).toEqual(talks.map(() => "ended"));
    expect(Math.max(...talks.flatMap(({ waitsMs }) => waitsMs))).toBeLessThan(1000);
  });
});
