import { expect, test } from "vitest";
import { StaleEstimate } from "../../../../src/pegasus/link/congestion/stale-estimate.ts";

/** The times of the restarts within a minute after BBR's estimate has fallen from 1,000 bytes per millisecond. */
function restartsAt({ bytesPerMs = 100, roundTripMs = 55, gain = 1, leastRoundTripMs = 50 }) {
  const estimate = new StaleEstimate();
  estimate.needsRestart({ bytesPerMs: 1000, leastRoundTripMs: 50, gain: 1 }, { roundTripMs: 55, leastRoundTripMs }, 0);
  const times = [];
  for (let nowMs = 100; nowMs < 60_000; nowMs += 100)
    if (estimate.needsRestart({ bytesPerMs, leastRoundTripMs: 50, gain }, { roundTripMs, leastRoundTripMs }, nowMs))
      times.push(nowMs);
  return times;
}

test("a low estimate on an empty path restarts BBR at once, and only a few times if it is right", () => {
  expect(restartsAt({})).toEqual([100, 1100]);
});

test.each([
  { situation: "the rate has only halved", bytesPerMs: 500 },
  { situation: "the path has a queue", roundTripMs: 120 },
  { situation: "TCP still remembers a much shorter path", leastRoundTripMs: 10 },
  { situation: "BBR is starting already", gain: 2.89 },
])("BBR goes on if $situation", (state) => {
  expect(restartsAt(state)).toEqual([]);
});
