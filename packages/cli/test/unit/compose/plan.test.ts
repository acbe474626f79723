import { peerId, samplePeer, sampleService } from "@arctic/testkit/cli/samples.ts";
import { describe, expect, test } from "vitest";
import { composePlan, type Observed, type ObservedPeer, type Plan } from "../../../src/compose/plan.ts";
import { parseCompose } from "../../../src/compose/read.ts";
import { planText, stepText } from "../../../src/compose/step-text.ts";

const FILE = `
version: v1
license: license.json
peers:
  - {name: alpha, address: alpha:8080}
  - {name: beta, address: beta:8080}
  - {name: gamma, address: gamma}
services:
  - name: lan
    source_peer: alpha
    target_peer: beta
    routes: [{dest_cidr: 10.9.0.0/16}]
`;
const members = (): [string, ObservedPeer][] =>
  ["alpha", "beta", "gamma"].map((name) => [name, { type: "member", peer: samplePeer(name) }]);
const lan = sampleService("lan");

function plan(text: string, peers: [string, ObservedPeer][], services: Observed["services"], isPruning = false): Plan {
  return composePlan(parseCompose(text, "cluster.yaml"), { peerByName: new Map(peers), services }, { isPruning });
}

function steps(...args: Parameters<typeof plan>): string[] {
  return plan(...args).steps.map(stepText);
}

describe("a compose plan", () => {
  test("bootstraps the first peer, then the others, adds them, and creates the services", () => {
    const blank = ["alpha", "beta", "gamma"].map((name): [string, ObservedPeer] => [
      name,
      { type: "not_bootstrapped" },
    ]);
    expect(steps(FILE, blank, [])).toEqual([
      "bootstrap alpha at alpha:8080: the first peer of the cluster",
      "bootstrap beta at beta:8080",
      "bootstrap gamma at gamma:8080",
      "add beta at beta:8080 to the cluster",
      "add gamma at gamma:8080 to the cluster",
      "create service lan: alpha to beta",
    ]);
  });

  test("prunes services only if the file has that section", () => {
    const peersOnly = FILE.slice(0, FILE.indexOf("services:"));
    expect(steps(peersOnly, members(), [lan], true)).toEqual([]);
    for (const section of ["services:", "services: []"])
      expect(steps(peersOnly + section, members(), [lan], true)).toEqual([
        expect.stringMatching(/^delete service lan/),
      ]);
  });

  test("bootstraps the server first, if the file names one", () => {
    const blank = ["alpha", "beta", "gamma"].map((name): [string, ObservedPeer] => [
      name,
      { type: "not_bootstrapped" },
    ]);
    const planned = steps(`${FILE}server: {peer: gamma}\n`, blank, []);
    expect(planned[0]).toBe("bootstrap gamma at gamma:8080: the first peer of the cluster");
    expect(planned).toContain("update peer gamma: primary role: none → server");
  });

  test("is empty if the cluster matches the file", () => {
    expect(plan(FILE, members(), [lan])).toMatchObject({ steps: [], unreachable: [], unlisted: [] });
    expect(planText(plan(FILE, members(), [lan]))).toBe("Nothing to do: the cluster matches the file.");
  });

  test("announces the address in the file if a peer does not yet", () => {
    const moved = FILE.replace("alpha:8080", "192.0.2.7");
    expect(steps(moved, members(), [lan])).toEqual(["update peer alpha: address: alpha:8080 → 192.0.2.7:8080"]);
  });

  test("continues after an interrupted run", () => {
    const peers: [string, ObservedPeer][] = [
      ["alpha", { type: "member", peer: samplePeer("alpha") }],
      ["beta", { type: "stranger", peerId: peerId("b") }],
      ["gamma", { type: "not_bootstrapped" }],
    ];
    expect(steps(FILE, peers, [])).toEqual([
      "bootstrap gamma at gamma:8080",
      "add beta at beta:8080 to the cluster",
      "add gamma at gamma:8080 to the cluster",
      "create service lan: alpha to beta",
    ]);
  });

  test("names every field of a service that differs", () => {
    const held = sampleService("lan", {
      target_peer_id: peerId("g"),
      bandwidth_limit_mbps: 5,
      routes: [{ route_id: 4, priority: 7, dest_cidr: "10.8.0.0/16" }],
    });
    expect(steps(FILE, members(), [held])).toEqual([
      "update service lan: target_peer: gamma → beta, bandwidth_limit_mbps: 5 → 0, " +
        "routes: any>10.8.0.0/16@7 → any>10.9.0.0/16",
    ]);
  });

  test("ignores the order of routes", () => {
    const text = FILE.replace("{dest_cidr: 10.9.0.0/16}", "{dest_cidr: 10.7.0.0/16}, {dest_cidr: 10.9.0.0/16}");
    const held = sampleService("lan", {
      routes: [
        { route_id: 1, priority: 0, dest_cidr: "10.9.0.0/16" },
        { route_id: 2, priority: 0, dest_cidr: "10.7.0.0/16" },
      ],
    });
    expect(steps(text, members(), [held])).toEqual([]);
  });

  test("creates a service again if its source peer changes", () => {
    const held = sampleService("lan", { source_peer_id: peerId("g") });
    expect(steps(FILE, members(), [held])).toEqual([
      `delete service lan (${held.id}): it moves to another source peer`,
      "create service lan: alpha to beta",
    ]);
  });

  test("keeps services that are not in the file, unless it prunes", () => {
    const other = sampleService("other");
    expect(steps(FILE, members(), [lan, other])).toEqual([]);
    expect(plan(FILE, members(), [lan, other]).unlisted).toEqual([{ name: "other", id: other.id }]);
    expect(steps(FILE, members(), [lan, other], true)).toEqual([
      `delete service other (${other.id}): it is not in the file`,
    ]);
  });

  test("keeps a service if another peer has one with the same name", () => {
    const twin = sampleService("lan", { id: sampleService("twin").id, source_peer_id: peerId("g") });
    expect(steps(FILE, members(), [twin, lan])).toEqual([]);
    expect(plan(FILE, members(), [twin, lan]).unlisted).toEqual([{ name: "lan", id: twin.id }]);
  });

  test("deletes a second service of the same name on the same peer", () => {
    const copy = { ...lan, id: sampleService("copy").id };
    expect(plan(FILE, members(), [lan, copy])).toMatchObject({
      steps: [{ type: "delete_service", id: copy.id, why: "repeated" }],
      unlisted: [],
    });
  });

  test("skips an unreachable peer and its services", () => {
    const peers = members().map(([name, peer]): [string, ObservedPeer] =>
      name === "beta" ? [name, { type: "unreachable", reason: "no answer" }] : [name, peer],
    );
    const planned = plan(FILE, peers, []);
    expect(planned.steps).toEqual([]);
    expect(planned.unreachable).toEqual([{ peer: "beta", reason: "no answer" }]);
  });

  test("sets api_access internal last", () => {
    const text = FILE.replace("address: beta:8080}", "address: beta:8080, api_access: internal}");
    expect(steps(text, members(), [])).toEqual([
      "create service lan: alpha to beta",
      "update peer beta: api_access: full → internal",
    ]);
  });

  test("lets the server and its fallback relay, if the file says so", () => {
    const server = "server: {peer: alpha, fallback_peer: beta, features: {stun: true}}";
    expect(steps(`${FILE}${server}\n`, members(), [lan])).toEqual([
      "update peer alpha: primary role: none → server, relay: false → true",
      "update peer beta: primary role: none → fallback, relay: false → true",
    ]);
  });

  test("switches the dashboard on every peer, if the file says so", () => {
    expect(steps(`${FILE}server: {features: {webui: true}}\n`, members(), [lan])).toEqual([]);
    expect(steps(`${FILE}server: {features: {webui: false}}\n`, members(), [lan])).toEqual(
      ["alpha", "beta", "gamma"].map((name) => `update peer ${name}: dashboard: true → false`),
    );
  });

  test("changes roles only if the file has a server section", () => {
    const peers = members().map(([name, peer]): [string, ObservedPeer] =>
      peer.type === "member" && name === "alpha"
        ? [
            name,
            {
              type: "member",
              peer: { ...peer.peer, entry: { role: "server", claimed_at: "2026-01-01T00:00:00.000Z" } },
            },
          ]
        : [name, peer],
    );
    expect(steps(FILE, peers, [lan])).toEqual([]);
    expect(steps(`${FILE}server: {peer: beta}\n`, peers, [lan])).toEqual([
      "update peer alpha: primary role: server → none",
      "update peer beta: primary role: none → server",
    ]);
  });
});
