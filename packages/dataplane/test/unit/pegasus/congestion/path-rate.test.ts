import { expect, test } from "vitest";
import { PathEstimator } from "../../../../src/pegasus/link/congestion/path-estimator.ts";
import { PathRate } from "../../../../src/pegasus/link/congestion/path-rate.ts";
import { knownRate, mbitOf } from "./senders.ts";
import { Tcp } from "./simulated-tcp.ts";

test.each([
  ["a steady stream", 10_000],
  ["a single file", 30],
])("%s is measured on a path that is so short that the link is always idle", (_, durationMs) => {
  const rate = new PathRate();
  const estimator = new PathEstimator(rate);
  const idle = { ...new Tcp(0.03).sample(0), roundTripMs: 0.3, segmentBytes: 1250 };
  for (let now = 0; now <= durationMs; now += 10) estimator.update({ ...idle, deliveredSegments: 1 + 40 * now }, now);
  expect([mbitOf(rate.bytesPerMs), rate.state.isLimit]).toEqual([400, false]);
});

test("bursts of loss between good deliveries do not lower the rate", () => {
  const rate = knownRate(100, 50);
  for (let count = 0; count < 20; count += 1) {
    rate.note({ bytesPerMs: 1250, isPathFull: true, wasBacklogged: true });
    expect(mbitOf(rate.bytesPerMs)).toBe(100);
    rate.note({ bytesPerMs: 12_000, isPathFull: false, wasBacklogged: true });
  }
});

test("little traffic in another sender's queue does not lower the rate", () => {
  const rate = knownRate(100, 50);
  for (let count = 0; count < 20; count += 1) rate.note({ bytesPerMs: 125, isPathFull: true, wasBacklogged: false });
  expect(mbitOf(rate.bytesPerMs)).toBe(100);
});

test.each([
  [100, 100],
  [190, 100],
  [600, 0],
  [20, 0],
])("a new link with a round trip of %i ms instead of 100 ms resumes %i Mbit/s", (roundTripMs, mbit) => {
  const rate = knownRate(100, 100);
  rate.confirm(roundTripMs);
  expect(mbitOf(rate.bytesPerMs)).toBe(mbit);
});
