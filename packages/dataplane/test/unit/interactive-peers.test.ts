import { expect, test } from "vitest";
import { InteractivePeers } from "../../src/qos/interactive-peers.ts";

const download = { fingerprint: "hq", carriesSmallFlows: false, isBacklogged: true };
const keystroke = { fingerprint: "hq", carriesSmallFlows: true, isBacklogged: false, isInteractive: true };

/** The times at which the download is told to yield, within 20 s of samples. */
function yieldsAt(
  tunnelPackets: (nowMs: number) => number,
  others: (nowMs: number) => (typeof keystroke)[] = () => [],
) {
  let nowMs = 0;
  const peers = new InteractivePeers(() => tunnelPackets(nowMs));
  const times = [];
  for (; nowMs < 20_000; nowMs += 100)
    if (peers.noteLinks([...others(nowMs), download], nowMs).includes("hq")) times.push(nowMs);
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
