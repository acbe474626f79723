import { expect, test } from "vitest";
import { RateLimit } from "../../../../src/pegasus/link/congestion/rate-limit.ts";

const STARTING = 2.89;
/** A WAN path of 10 Mbit/s and 100 ms. */
const path = (gain: number, bytesPerMs = 1250) => ({ bytesPerMs, leastRoundTripMs: 100, gain });
const sample = (roundTripMs: number, lostShare = 0, deliveredPerMs = 1250) => ({
  roundTripMs,
  leastRoundTripMs: 100,
  lostShare,
  deliveredPerMs,
});

test.each([0.75, 1, 1.25, STARTING])("without a queue, BBR chooses the rate at a gain of %f", (gain) => {
  expect(new RateLimit().next(path(gain), sample(108), 0)).toBeUndefined();
});

test("with a queue, a link sends less than the line's rate, except in BBR's probes", () => {
  const limit = new RateLimit();
  expect(limit.next(path(1), sample(130), 0)).toBeLessThan(1250);
  expect(limit.next(path(1.25), sample(130), 1000)).toBe(1.25 * 1250);
});

test("a link does not yield to a queue that has survived BBR's measurement, and yields again when that queue is gone", () => {
  const limit = new RateLimit();
  const measured = (leastRoundTripMs: number) => ({ ...path(1), leastRoundTripMs });
  expect(limit.next(measured(400), sample(500), 0)).toBeUndefined();
  expect(limit.next(measured(400), sample(500, 0.3, 600), 1000)).toBeUndefined();
  expect(limit.next(measured(130), sample(160), 2000)).toBeCloseTo(0.92 * 1250);
});

test("the time that a slow line takes for two packets is no queue", () => {
  expect(new RateLimit().next(path(1, 125), sample(130), 0)).toBeUndefined();
});

test("a start beside a neighbour's queue goes on while the rate grows, and ends when it stays", () => {
  const limit = new RateLimit();
  for (let round = 0; round < 10; round += 1) {
    const rate = 500 * 1.1 ** round;
    expect(limit.next(path(STARTING, rate), sample(200), 200 * round)).toBeGreaterThan(rate);
  }
  const last = 500 * 1.1 ** 9;
  expect(limit.next(path(STARTING, last), sample(200), 2000)).toBeLessThan(last);
});

test.each([600, 1000, 5000])("a start is not limited while the round trip recovers from %i ms", (outageMs) => {
  const limit = new RateLimit();
  limit.next(path(STARTING), sample(outageMs), 0);
  for (const [round, roundTripMs] of [290, 180, 130, 105].entries())
    expect(limit.next(path(STARTING), sample(roundTripMs), 100 * round)).toBeUndefined();
  // This queue is the link's own.
  expect(limit.next(path(STARTING), sample(150), 1000)).toBeLessThan(1250);
});

test.each([200, 300, 600, 1200])("jitter does not limit a start at %i ms, but a queue does", (leastRoundTripMs) => {
  const limit = new RateLimit();
  // The rate does not grow, as in a round trip that repairs a random loss.
  const limitAt = (round: number, factor: number) =>
    limit.next(
      { ...path(STARTING), leastRoundTripMs },
      { ...sample(factor * leastRoundTripMs), leastRoundTripMs },
      round * leastRoundTripMs,
    );
  for (const [round, factor] of [1.02, 1.09, 1.06, 1.08].entries()) expect(limitAt(round, factor)).toBeUndefined();
  expect(limitAt(4, 1.2)).toBeLessThan(1250);
});

test("after its start, a link also drains a queue that is shorter than before", () => {
  const limit = new RateLimit();
  limit.next(path(1), sample(1000), 0);
  expect(limit.next(path(1), sample(200), 1000)).toBeLessThan(1250);
});

test("after a queue has overflowed, the rate since then counts until BBR has forgotten the old one", () => {
  const limit = new RateLimit();
  expect(limit.next(path(1), sample(200, 0.3, 600), 0)).toBeLessThan(600);
  expect(limit.next(path(1), sample(100, 0, 300), 500)).toBeCloseTo(0.92 * 600);
  expect(limit.next(path(1.25), sample(100, 0, 700), 1000)).toBe(1.25 * 700);
  expect(limit.next(path(1), sample(100, 0, 700), 2001)).toBeUndefined();
});

test("loss without a queue, or little of it, does not lower the rate", () => {
  expect(new RateLimit().next(path(1), sample(100, 0.3, 600), 0)).toBeUndefined();
  expect(new RateLimit().next(path(1), sample(200, 0.05, 600), 0)).toBeCloseTo(0.92 * 1250);
});
