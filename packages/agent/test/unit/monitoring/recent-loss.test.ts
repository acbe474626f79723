import { describe, expect, it } from "vitest";
import { RecentLoss } from "../../../src/gateway/network/recent-loss.ts";

/** A path whose counters are read once a second. */
class Path {
  readonly #loss = new RecentLoss();
  counts = { delivered: 1_000_000, lost: 500_000 };
  nowMs = 0;

  /** Sends `packets` a second, of which `lost` are lost. Returns the warning's threshold after each second. */
  run(seconds: number, packets: number, lost = 0): (number | undefined)[] {
    return Array.from({ length: seconds }, () => {
      this.nowMs += 1_000;
      this.counts = { delivered: this.counts.delivered + packets - lost, lost: this.counts.lost + lost };
      this.#loss.update(this.counts, this.nowMs);
      return this.recent?.overPercent;
    });
  }

  get recent() {
    return this.#loss.at(this.nowMs);
  }
}

const warnings = (percents: (number | undefined)[]) => percents.filter((percent) => percent !== undefined);

describe("the recent loss of a path", () => {
  it("is a warning within ten seconds, even if the loss slows a fast transfer down", () => {
    const path = new Path();
    expect(warnings(path.run(60, 100_000))).toEqual([]);
    expect(path.run(10, 200, 20).at(-1)).toBe(2);
  });

  it.each([
    ["the same traffic", 1_000, 0],
    ["little traffic", 3, 0],
    ["no traffic", 0, undefined],
  ])("is forgotten half a minute after its end, with %s", (_, packets, share) => {
    const path = new Path();
    expect(path.run(60, 1_000, 150).at(-1)).toBe(10);
    expect(path.run(30, packets).at(-1)).toBeUndefined();
    expect(path.recent?.share).toBe(share);
  });

  it("becomes unknown if the data plane stops answering", () => {
    const path = new Path();
    path.run(60, 1_000, 150);
    path.nowMs += 30_000;
    expect(path.recent).toBeUndefined();
  });

  it("is not a warning after an outage, whose retransmissions come at once", () => {
    const path = new Path();
    const percents = [path.run(5, 1_000), path.run(8, 3, 3), path.run(2, 1_000, 600), path.run(40, 1_000)];
    expect(warnings(percents.flat())).toEqual([]);
  });

  it("is not a warning if short outages follow each other", () => {
    const path = new Path();
    const flap = () => [path.run(3, 100), path.run(3, 1, 1), path.run(1, 100, 30)];
    expect(warnings(Array.from({ length: 10 }, flap).flat(2))).toEqual([]);
  });

  it("does not include the probes that an outage has cost", () => {
    const path = new Path();
    path.run(30, 2);
    path.run(1, 21, 20);
    expect(path.recent?.share).toBe(0);
  });

  it("is unknown with few packets, and ignores a reset of the counters", () => {
    const path = new Path();
    expect(warnings(path.run(20, 2, 1))).toEqual([]);
    path.counts = { delivered: 0, lost: 0 };
    path.run(1, 1_000, 500);
    expect(path.recent).toBeUndefined();
  });

  it("keeps its threshold while the loss hovers around it", () => {
    const path = new Path();
    path.run(60, 1_000, 52);
    expect(new Set([...path.run(60, 1_000, 45), ...path.run(60, 1_000, 55)])).toEqual(new Set([5]));
  });
});
