import { expect, test } from "vitest";
import { BurstAllowance } from "../../../src/pegasus/link/congestion/burst-allowance.ts";

const IDLE = { roundTripMs: 80, leastRoundTripMs: 80, unsentBytes: 0, silentMs: 50, timeoutMs: 280 };
const isUnpaced = (bytes: number, path: Partial<typeof IDLE>) =>
  new BurstAllowance().take(bytes, { ...IDLE, ...path }, 0);

test("answers leave at once, and a stream of them only as fast as the allowance returns", () => {
  const allowance = new BurstAllowance();
  const takeAt = (now: number) => allowance.take(30_000, IDLE, now);
  expect([0, 0, 0, 1, 10, 10, 10].map(takeAt)).toEqual([true, true, false, false, true, true, false]);
});

test("beside a long queue, only a small write leaves at once", () => {
  expect([300, 30_000].map((bytes) => isUnpaced(bytes, { roundTripMs: 400 }))).toEqual([true, false]);
});

test("BBR keeps a link that is backlogged, or whose window another algorithm would shrink", () => {
  expect([{ unsentBytes: 1 }, { silentMs: 280 }].map((path) => isUnpaced(300, path))).toEqual([false, false]);
});
