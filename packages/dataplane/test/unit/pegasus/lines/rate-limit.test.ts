import { expect, test } from "vitest";
import { RateLimit } from "../../../../src/pegasus/flows/rate-limit.ts";

const STARTING = 2.89;
/** A line of 10 Mbit/s and 100 ms. */
const path = (gain: number, bytesPerMs = 1250) => ({ bytesPerMs, leastRoundTripMs: 100, gain });

test.each([0.75, 1, 1.25, STARTING])("without a queue, BBR chooses the rate at a gain of %f", (gain) => {
  expect(new RateLimit().next(path(gain), 108, 0)).toBeUndefined();
});

test("with a queue, a link sends less than the line's rate, except in BBR's probes", () => {
  const limit = new RateLimit();
  expect(limit.next(path(1), 130, 0)).toBeLessThan(1250);
  expect(limit.next(path(1.25), 130, 1000)).toBe(1.25 * 1250);
});

test("the time that a slow line takes for two packets is no queue", () => {
  expect(new RateLimit().next(path(1, 125), 130, 0)).toBeUndefined();
});

test("a start beside a neighbour's queue goes on while the rate grows, and ends when it stays", () => {
  const limit = new RateLimit();
  for (let round = 0; round < 10; round += 1) {
    const rate = 500 * 1.1 ** round;
    expect(limit.next(path(STARTING, rate), 200, 200 * round)).toBeGreaterThan(rate);
  }
  const last = 500 * 1.1 ** 9;
  expect(limit.next(path(STARTING, last), 200, 2000)).toBeLessThan(last);
});
