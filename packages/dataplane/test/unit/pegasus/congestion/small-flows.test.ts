import { expect, test } from "vitest";
import { SmallFlowsControl } from "../../../../src/pegasus/link/congestion/small-flows.ts";

const IDLE = { roundTripMs: 80, leastRoundTripMs: 80, unsentBytes: 0 };
const isHurried = (bytes: number, path: Partial<typeof IDLE>) =>
  new SmallFlowsControl().takeBurst(bytes, { ...IDLE, ...path }, 0);

test("answers leave at once, and a stream of them only as fast as the allowance returns", () => {
  const control = new SmallFlowsControl();
  const takeAt = (now: number) => control.takeBurst(30_000, IDLE, now);
  expect([0, 0, 0, 1, 10, 10, 10].map(takeAt)).toEqual([true, true, false, false, true, true, false]);
});

test("beside a long queue, only a small write leaves at once", () => {
  expect([300, 30_000].map((bytes) => isHurried(bytes, { roundTripMs: 400 }))).toEqual([true, false]);
});

test("BBR keeps its model on a link that is backlogged", () => {
  expect(isHurried(300, { unsentBytes: 1 })).toBe(false);
});

test("a recovery does not shrink the window of the small flows, but a window that stays smaller does", () => {
  const control = new SmallFlowsControl();
  const windowOf = (windowBytes: number, isRecovering: boolean) =>
    control.windowBytes({ leastRoundTripMs: 80, windowBytes, isRecovering }, undefined);
  expect([windowOf(60_000, false), windowOf(6000, true), windowOf(50_000, false)]).toEqual([60_000, 60_000, 50_000]);
});

test("a cold link takes half of a known path, in whole bytes, and a warm link takes all small flows", () => {
  const bytesOf = (windowBytes: number, isLimit: boolean) =>
    new SmallFlowsControl().windowBytes(
      { leastRoundTripMs: 80, windowBytes, isRecovering: false },
      { bytesPerMs: 1000.01, isLimit, isShallow: false },
    );
  expect([bytesOf(60_000, true), bytesOf(60_000, false), bytesOf(70_000, true)]).toEqual([40_000, 60_000, Infinity]);
});
