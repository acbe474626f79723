import { describe, expect, test } from "vitest";
import { Pacing } from "../../../../src/pegasus/link/congestion/pacing.ts";
import { PathEstimator } from "../../../../src/pegasus/link/congestion/path-estimator.ts";
import { parseBbrInfo } from "../../../../src/pegasus/link/tcp-info.ts";
import { knownRate } from "./senders.ts";
import { SEGMENT_BYTES } from "./simulated-path.ts";
import { Tcp } from "./simulated-tcp.ts";

function estimateOf(change = {}, nowMs = 0, mbit = 100) {
  const sample = { ...new Tcp(100).sample(0), windowBytes: 2_000_000, inFlightBytes: 100, ...change };
  return new PathEstimator(knownRate(mbit, 100)).update(sample, nowMs);
}

describe("a link resumes", () => {
  test("after a pause, which acknowledgements of the other direction do not end", () => {
    const pacing = new Pacing();
    const writeAt = (nowMs: number, bytes: number) => pacing.resumes(estimateOf({}, nowMs), bytes);
    expect([writeAt(0, 60_000), writeAt(500, 60_000), writeAt(1400, 30), writeAt(1600, 60_000)]).toEqual([
      true,
      false,
      false,
      true,
    ]);
  });

  test.each([
    { inFlightBytes: 1_000_000 },
    { unsentBytes: 8000 },
    { windowBytes: 100 * SEGMENT_BYTES },
    { leastRoundTripMs: 1 },
  ])("not with %j", (change) => {
    expect(new Pacing().resumes(estimateOf(change), 60_000)).toBe(false);
  });

  test.each([0.1, 0.5, 0.9])("not during BBR's measurement, even if that window would do for %f Mbit/s", (mbit) => {
    const resumesWith = (segments: number) =>
      new Pacing().resumes(estimateOf({ windowBytes: segments * SEGMENT_BYTES }, 0, mbit), 60_000);
    expect([resumesWith(4), resumesWith(10)]).toEqual([false, true]);
  });
});

test.each([
  ["BBR", 20, { bytesPerMs: 1250, gain: 1.25 }],
  ["BBRv3", 52, { bytesPerMs: 1250, gain: 1.25 }],
  ["DCTCP", 16, undefined],
  ["CUBIC", 0, undefined],
])("the model is read from the %s structure of %i bytes", (_, length, model) => {
  const bytes = Buffer.alloc(52, 0xff);
  bytes.writeBigUInt64LE(1_250_000n);
  bytes.writeUInt32LE(320, 12);
  expect(parseBbrInfo(bytes.subarray(0, length))).toEqual(model);
});
