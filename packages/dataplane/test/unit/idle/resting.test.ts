import { expect, test } from "vitest";
import { type SimulatedLine, SimulatedLines, type SimulatedPeer } from "../uplinks/simulated-lines.ts";

const MINUTE_MS = 60_000;

/** Simulates two uplinks of a busy host. The host's first peer is resting. */
function linesWith(peers: readonly SimulatedPeer[]) {
  const fibre: SimulatedLine = { name: "fibre", rttMs: 10 };
  const lines = new SimulatedLines(1, [fibre, { name: "lte", rttMs: 60 }], peers);
  const setResting = (targets: readonly string[]): void => {
    for (const monitor of [lines.selector.udp, lines.selector.tcp]) monitor.setResting(new Set(targets));
  };
  lines.run(20_000);
  setResting(["0"]);
  lines.run(1000);
  return { lines, fibre, setResting };
}

test("the uplinks' probes to a resting peer are rare, and find a dead line within two minutes", () => {
  const { lines, fibre } = linesWith([{}]);
  lines.bytesByLine.clear();
  lines.run(30 * MINUTE_MS);
  expect(lines.bytesByLine.get("lte")).toBeLessThanOrEqual(21 * 188);
  fibre.isDead = true;
  expect(lines.run(10 * MINUTE_MS, () => lines.best === "lte")).toBeLessThan(2 * MINUTE_MS);
});

test("a dead line is found within a second if the peer has woken, or if another peer is awake", () => {
  const woken = linesWith([{}]);
  woken.setResting([]);
  for (const { lines, fibre } of [woken, linesWith([{}, {}])]) {
    lines.run(1000);
    fibre.isDead = true;
    expect(lines.run(MINUTE_MS, () => lines.best === "lte")).toBeLessThan(1000);
  }
});

test("a resting peer is left alone while another peer measures the lines", () => {
  const { udp } = linesWith([{}, {}]).lines.selector;
  const targets: string[] = [];
  for (let now = 22_000; now < 5 * MINUTE_MS; now = udp.dueAt) {
    for (const probe of udp.advance(now, true)) {
      udp.receive(probe, now);
      targets.push(probe.target);
    }
  }
  expect(targets.filter((target) => target === "0").length).toBeLessThanOrEqual(6);
  expect(targets.length).toBeGreaterThan(10_000);
});
