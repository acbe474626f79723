import { expect, test } from "vitest";
import { SmallFlowsWindow } from "../../../../src/pegasus/link/congestion/small-flows.ts";

test("a recovery does not shrink the window of the small flows, but a window that stays smaller does", () => {
  const window = new SmallFlowsWindow();
  const windowOf = (windowBytes: number, isRecovering: boolean) =>
    window.bytes({ leastRoundTripMs: 80, windowBytes, isRecovering }, undefined);
  expect([windowOf(90_000, false), windowOf(6000, true), windowOf(50_000, false)]).toEqual([90_000, 90_000, 50_000]);
});

test("the small flows leave half of a known path to their duplicates, in whole bytes", () => {
  const path = { leastRoundTripMs: 80, windowBytes: 2_000_000, isRecovering: false };
  const bytesOf = (isLimit: boolean) =>
    new SmallFlowsWindow().bytes(path, { bytesPerMs: 2500.01, isLimit, isShallow: false });
  expect([bytesOf(true), bytesOf(false)]).toEqual([100_000, 2_000_000]);
});
