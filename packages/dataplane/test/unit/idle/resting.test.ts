import { expect, test } from "vitest";
import type { NetworkPlan, ServiceObservation } from "../../../src/contract/plan.ts";
import { RestingPeers } from "../../../src/report/resting-peers.ts";
import { type SimulatedLine, SimulatedLines, type SimulatedPeer } from "../uplinks/simulated-lines.ts";

const MINUTE_MS = 60_000;

test("a metered peer rests without traffic, and wakes with the first packet", () => {
  const plan = {
    peers: [{ peer_id: "branch", is_metered: true }, { peer_id: "hq" }],
    services: [{ service_id: "to branch", peer_id: "branch" }],
  } as NetworkPlan;
  const observed = (bytes: number) =>
    [
      {
        service_id: "to branch",
        pegasus: { flows_total: 0, bytes_in: 0, bytes_out: 0 },
        tempest: { bytes_in: bytes, bytes_out: 0 },
      },
    ] as ServiceObservation[];
  const resting = new RestingPeers();
  expect(resting.update(plan, observed(0), 0)).toBe(false);
  expect(resting.update(plan, observed(0), MINUTE_MS)).toBe(true);
  expect([...resting.ids]).toEqual(["branch"]);
  expect(resting.update(plan, observed(84), MINUTE_MS + 1000)).toBe(true);
  expect([...resting.ids]).toEqual([]);
  resting.update({ ...plan, is_metered: true }, observed(84), 2 * MINUTE_MS);
  resting.update({ ...plan, is_metered: true }, observed(84), 3 * MINUTE_MS);
  expect([...resting.ids]).toEqual(["branch", "hq"]);
});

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
