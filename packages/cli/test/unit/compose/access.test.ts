import type { Network, Rule } from "@arctic/client";
import { samplePeer } from "@arctic/testkit/cli/samples.ts";
import { describe, expect, test } from "vitest";
import { composeFrom } from "../../../src/compose/export.ts";
import { composeText } from "../../../src/compose/format.ts";
import { composePlan, type ObservedPeer } from "../../../src/compose/plan.ts";
import { parseCompose } from "../../../src/compose/read.ts";
import { isEqual, stepText } from "../../../src/compose/step-text.ts";

const alpha = samplePeer("alpha");
const beta = samplePeer("beta");
const PEERS = "version: v1\npeers: [{name: alpha, address: alpha:8080}, {name: beta, address: beta:8080}]\n";
const NETWORKS = `${PEERS}networks:
  - {name: hq, cidr: 10.1.0.0/24, peer: alpha}
  - {name: lyon, cidr: 10.2.0.0/24, peer: beta, group: branches}
`;
const stored = { changed_at: "2026-01-01T00:00:00.000Z", changed_by: "cli_1", etag: '"1"', faults: [] as [] } as const;
const lan = { ...stored, masquerade: false, state: "unknown" } as const;
const networks: Network[] = [
  { ...lan, name: "hq", cidr: "10.1.0.0/24", peer_ids: [alpha.id], groups: [] },
  { ...lan, name: "lyon", cidr: "10.2.0.0/24", peer_ids: [beta.id], groups: ["branches"] },
];
const rules: Rule[] = [{ ...stored, name: "web", from: ["lyon"], to: ["hq"], ports: ["tcp/80-90", "icmp"] }];
const access = { networks, rules, requiresApproval: true };
const LYON_TO_HQ = "lyon (10.2.0.0/24) → hq (10.1.0.0/24)";

function plan(text: string, isPruning = false) {
  const peerByName = new Map(
    [alpha, beta].map((peer): [string, ObservedPeer] => [peer.name, { type: "member", peer }]),
  );
  return composePlan(parseCompose(text, "cluster.yaml"), { peerByName, services: [], access }, { isPruning });
}

describe("networks and rules in a compose file", () => {
  test("need no step if the cluster has them, as in its export", () => {
    expect(isEqual(plan(`${NETWORKS}access: [{name: web, from: lyon, to: [HQ], ports: "icmp, 80-90/tcp"}]`))).toBe(
      true,
    );
    expect(isEqual(plan(composeText(composeFrom([alpha, beta], [], undefined, access)), true))).toBe(true);
  });

  test("differ by proxy: false, but not by its default", () => {
    const web = (proxy: boolean) =>
      `${NETWORKS}access: [{name: web, from: lyon, to: hq, ports: "tcp/80-90,icmp", proxy: ${proxy}}]`;
    expect(isEqual(plan(web(true)))).toBe(true);
    expect(plan(web(false)).steps.map(stepText)).toEqual([
      "update rule web: lyon → hq on tcp/80-90,icmp, without the proxy",
    ]);
  });

  test("say which access a change opens and closes", () => {
    const changed = plan(`${NETWORKS}access: [{name: web, from: branches, to: hq, ports: [tcp/85-100, icmp]}]`);
    expect(changed.steps.map(stepText)).toEqual(["update rule web: branches → hq on tcp/85-100,icmp"]);
    expect(changed.access).toMatchObject({
      opens: [`${LYON_TO_HQ}: tcp/91-100`],
      closes: [`${LYON_TO_HQ}: tcp/80-84`],
    });
  });

  test("stay without --prune, and the file then differs from the cluster", () => {
    const withoutRules = `${NETWORKS}access: []`;
    expect(plan(withoutRules)).toMatchObject({ steps: [], access: { unlisted: ["rule web"] } });
    expect(isEqual(plan(withoutRules))).toBe(false);
    expect(isEqual(plan(NETWORKS, true))).toBe(true);
    expect(plan(withoutRules, true).access.closes).toEqual([`${LYON_TO_HQ}: icmp,tcp/80-90`]);
    expect(isEqual(plan(PEERS, true))).toBe(true);
  });

  test("rename a network whose addresses stay", () => {
    const renamed = `${NETWORKS.replace("lyon", "nice")}access: [{name: web, from: nice, to: hq}]`;
    const types = plan(renamed, true).steps.map(({ type }) => type);
    expect(types).toEqual(["put_network", "put_rule"]);
    expect(plan(renamed).access.conflict).toMatch(/nice .* overlaps the network lyon/);
  });

  test.each([
    ["access: [{name: x, from: shops, to: hq}]", /cluster.yaml:6:.* refers to shops/],
    ["access: [{name: x, from: all, to: hq, ports: [443]}]", /can mean tcp\/443 or udp\/443/],
    ["access: [{name: x, from: all, to: hq, ports: []}]", /ports/],
    ["  - {name: nice, cidr: 10.2.0.0/16, peer: alpha}", /nice .* overlaps the network lyon/],
    ["  - {name: nice, cidr: 10.3.0.0/16, peer: gamma}", /"gamma", which is not among peers/],
  ])("are refused with their place: %s", (line, message) => {
    expect(() => plan(NETWORKS + line)).toThrow(message);
  });
});
