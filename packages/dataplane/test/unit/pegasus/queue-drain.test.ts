import { describe, expect, test } from "vitest";
import { type DrainSample, QueueDrain } from "../../../src/pegasus/flows/queue-drain.ts";

const BASE_MS = 100;
const RATE = 5000;
const STEP_MS = 10;
const busy: DrainSample = { roundTripMs: BASE_MS, bytesPerMs: RATE, deliveredBytesPerMs: RATE, isIdle: false };

/** A link that has seen its path empty. Returns a function that shows it one sample for some time, and lists the limits. */
function link() {
  const drain = new QueueDrain();
  let nowMs = 0;
  drain.limit(busy, nowMs);
  return (sample: Partial<DrainSample>, forMs = STEP_MS) =>
    Array.from({ length: forMs / STEP_MS }, () => {
      nowMs += STEP_MS;
      return drain.limit({ ...busy, ...sample }, nowMs);
    });
}

describe("a link that carries bulk data", () => {
  test("keeps the queue short and the path full, although it would send a quarter too fast", () => {
    const see = link();
    const queuesMs = [0];
    for (let step = 0; step < 3000; step += 1) {
      // The sender learns of the queue one round trip late.
      const [limit = 1.25 * RATE] = see({ roundTripMs: BASE_MS + (queuesMs.at(-BASE_MS / STEP_MS) ?? 0) });
      queuesMs.push(Math.max(0, (queuesMs.at(-1) ?? 0) + (limit / RATE - 1) * STEP_MS));
    }
    expect(Math.max(...queuesMs)).toBeLessThan(BASE_MS * 0.75);
    expect(Math.min(...queuesMs.slice(1))).toBeGreaterThan(0);
  });

  test("does not slow down for a short burst", () => {
    expect(link()({ roundTripMs: 200 }, 40).filter(Boolean)).toEqual([]);
  });

  test("stops slowing down if other senders keep the queue long", () => {
    const see = link();
    expect(see({ roundTripMs: 200 }, 1000).at(-1)).toBeLessThan(RATE);
    expect(see({ roundTripMs: 200 }, 10_000).slice(100).filter(Boolean)).toEqual([]);
  });

  test("begins without a limit after a pause", () => {
    const see = link();
    expect(see({ roundTripMs: 200 }, 100).at(-1)).toBeLessThan(RATE);
    expect(see({ roundTripMs: 200, isIdle: true })).toEqual([undefined]);
  });

  test("is not stalled by a delivery rate that was measured during a loss", () => {
    expect(link()({ roundTripMs: 200, deliveredBytesPerMs: 0 }, 100).at(-1)).toBeGreaterThan(RATE / 5);
  });
});
