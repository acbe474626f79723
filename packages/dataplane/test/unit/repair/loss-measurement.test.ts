import { describe, expect, test } from "vitest";
import { LossCounter } from "../../../src/paths/activity/loss-counter.ts";
import { PathModel } from "../../../src/paths/activity/path-model.ts";
import { SparseProbes } from "../../../src/paths/repair/sparse-probes.ts";

test("a retransmission that the peer receives twice is not a loss in this direction", () => {
  const counter = new LossCounter();
  for (let round = 0; round < 50; round += 1) {
    counter.noteLink({ delivered: 10, resent: 1, duplicated: 0 });
    counter.noteLink({ delivered: 10, resent: 0, duplicated: 1 });
  }
  expect(counter.totals).toEqual({ delivered: 1_000, lost: 1 });
});

test.each([
  ["a burst of loss", 5, 60, 5],
  ["a loss between sparse probes", 2, 1_500, 2],
  ["a short outage", 5, 3_000, 0],
])("in %s, %i unanswered probes within %i ms count as %i lost", (_, unanswered, silentMs, expected) => {
  const counter = new LossCounter();
  counter.noteProbes(1, 0, 10_000);
  counter.noteProbes(unanswered + 1, unanswered, 10_000 + silentMs);
  expect(counter.totals.lost).toBe(expected);
});

describe("the probes of a metered path", () => {
  /** Returns the number of probes in a minute in which the tunnel sends this many packets a second. */
  function probesPerMinute(packetsPerSecond: number, lostShare: number): number {
    const activity = new PathModel();
    const probes = new SparseProbes(activity);
    let count = 0;
    for (let now = 0; now < 60_000; now += 50) {
      const packetsOut = Math.floor((now / 1_000) * packetsPerSecond);
      if (now % 500 === 0)
        activity.noteTunnel({ packetsOut, bytesOut: 60 * packetsOut, packetsIn: 0, bytesIn: 0 }, now);
      if (!probes.take(now)) continue;
      count += 1;
      probes.noteMissing(Math.floor((now / 1_000) * packetsPerSecond * lostShare), now);
    }
    return count;
  }

  test.each([0, 0.5, 50, 10_000])("are few beside %d packets a second without loss", (rate) => {
    expect(probesPerMinute(rate, 0)).toBeLessThanOrEqual(Math.min(30, (rate * 60) / 10));
  });

  test("suffice to measure the loss of a call, and stay proportional to its packets", () => {
    expect(probesPerMinute(50, 0.05)).toBeGreaterThan(200);
    expect(probesPerMinute(50, 0.05)).toBeLessThanOrEqual(300);
  });
});
