import { afterEach, beforeEach, expect, test, vi } from "vitest";
import * as TIMERS from "../../../../src/pegasus/flows/timers.ts";
import { FlightGate, type GateSample } from "../../../../src/pegasus/link/congestion/flight-gate.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A connection that has delivered nothing for a while, and has far too much in flight. */
const CONGESTED: GateSample = {
  roundTripMs: 400,
  leastRoundTripMs: 50,
  segmentBytes: 1000,
  inFlightBytes: 100_000,
  unsentBytes: 0,
  sentBytes: 100_000,
  acknowledgedBytes: 0,
  deliveredSegments: 0,
  isIdle: false,
};

/** Returns a gate that holds one write back. */
function holdWrite() {
  const kernel: { sample: GateSample | undefined } = { sample: CONGESTED };
  const gate = new FlightGate(() => kernel.sample);
  gate.activate();
  gate.pass(() => {});
  vi.advanceTimersByTime(300);
  const ready = vi.fn();
  gate.pass(ready);
  vi.advanceTimersByTime(100);
  expect(ready).not.toHaveBeenCalled();
  return { kernel, gate, ready };
}

test("without interactive traffic, a write passes at once and costs no measurement", () => {
  const measure = vi.fn(() => CONGESTED);
  const ready = vi.fn();
  new FlightGate(measure).pass(ready);
  expect(ready).toHaveBeenCalledOnce();
  expect(measure).not.toHaveBeenCalled();
});

test("a held write passes when the window has room, and may fill only that room", () => {
  const { kernel, gate, ready } = holdWrite();
  kernel.sample = { ...CONGESTED, inFlightBytes: 1000 };
  vi.advanceTimersByTime(TIMERS.pollFlightEveryMs);
  expect(ready).toHaveBeenCalledOnce();
  expect(gate.roomBytes).toBeGreaterThan(2000);
  expect(gate.roomBytes).toBeLessThanOrEqual(3000);
});

test.each(["the parent stops asking", "the connection ends"])("the gate opens and stops polling if %s", (event) => {
  const { kernel, gate, ready } = holdWrite();
  if (event === "the connection ends") kernel.sample = undefined;
  vi.advanceTimersByTime(event === "the connection ends" ? TIMERS.pollFlightEveryMs : TIMERS.yieldForMs);
  expect(ready).toHaveBeenCalledOnce();
  expect(gate.roomBytes).toBe(Number.POSITIVE_INFINITY);
  expect(vi.getTimerCount()).toBe(0);
});
