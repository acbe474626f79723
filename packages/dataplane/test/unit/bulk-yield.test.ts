import { expect, test } from "vitest";
import { PathModel } from "../../src/paths/activity/path-model.ts";
import { BulkYield } from "../../src/paths/qos/bulk-yield.ts";

const download = { fingerprint: "hq", carriesSmallFlows: false, isBacklogged: true };
const keystroke = { fingerprint: "hq", sent: 20, received: 0, isInteractive: true };

/** The times at which the download is told to yield, within 20 s of samples. */
function yieldsAt(
  tunnelPackets: (nowMs: number) => number,
  others: (nowMs: number) => (typeof keystroke)[] = () => [],
) {
  const paths: Record<string, PathModel> = { hq: new PathModel(), branch: new PathModel() };
  const bulk = new BulkYield({
    of: (peerId = "") => paths[peerId],
    peerIdOf: (fingerprint) => fingerprint,
    refresh: (nowMs) =>
      paths.hq?.noteTunnel({ packetsOut: tunnelPackets(nowMs), bytesOut: 0, packetsIn: 0, bytesIn: 0 }, nowMs),
  });
  const times = [];
  for (let nowMs = 0; nowMs < 20_000; nowMs += 100) {
    for (const traffic of others(nowMs)) paths[traffic.fingerprint]?.noteProxied(traffic, nowMs);
    if (bulk.decide([download], nowMs).includes("hq")) times.push(nowMs);
  }
  return times;
}

test("a download alone never yields, whatever the tunnel has sent before", () => {
  expect(yieldsAt(() => 1_000_000)).toEqual([]);
});

test("a download yields to a call at once, every second, and until a few seconds after its end", () => {
  const times = yieldsAt((nowMs) => Math.min(nowMs, 3000) / 20);
  expect(times).toEqual([100, 1100, 2100, 3100, 4100, 5100, 6100, 7100, 8100]);
});

test("one keystroke a second is enough", () => {
  const times = yieldsAt(
    () => 0,
    (nowMs) => (nowMs % 1000 === 0 ? [keystroke] : []),
  );
  expect(times).toHaveLength(18);
});

test("a lookup now and then is not", () => {
  expect(yieldsAt((nowMs) => 2 * Math.floor(nowMs / 6000))).toEqual([]);
});

test("a shell to another peer does not slow the download", () => {
  const times = yieldsAt(
    () => 0,
    () => [{ ...keystroke, fingerprint: "branch" }],
  );
  expect(times).toEqual([]);
});

test("a counter that starts again is not traffic", () => {
  expect(yieldsAt((nowMs) => (nowMs < 5000 ? 900 : 0))).toEqual([]);
});
