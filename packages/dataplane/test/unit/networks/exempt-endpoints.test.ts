import { expect, test } from "vitest";
import type { PlanPeer } from "../../../src/plan/contract/plan.ts";
import { routeTableOf } from "../../../src/plan/contract/route-table.ts";
import { capturesFrom } from "../../../src/plan/gateway/routing/captures.ts";
import { CONFIG, hostInfoFor, PEER_B, peer, plan, routed } from "../support/example.ts";

/** Two addresses of the other gateway, both in the LAN behind it. This host's agent has the port 8080. */
const FIRST = "10.71.3.5";
const SECOND = "10.71.3.6";
const DATA_PLANE_PORTS = [61_000, 51_840];

function exemptAgentEndpoints(more: Partial<PlanPeer>): string[] {
  const planned = plan([routed("entry")], { peers: [peer(PEER_B, "b", { addresses: [FIRST, SECOND], ...more })] });
  const { exempt } = capturesFrom(planned, routeTableOf(planned), hostInfoFor(planned), CONFIG);
  return exempt.filter(({ port }) => !DATA_PLANE_PORTS.includes(port)).map(({ address, port }) => `${address}:${port}`);
}

test("the port of this host's agent is captured at a peer whose agent has another port", () => {
  expect(exemptAgentEndpoints({ agent_endpoints: [{ address: FIRST, port: 8443 }] })).toEqual([`${FIRST}:8443`]);
});

test("a port that a router forwards to the peer's agent is captured at the peer's other addresses", () => {
  const agent_endpoints = [
    { address: "203.0.113.2", port: 443 },
    { address: SECOND, port: 8080 },
  ];
  expect(exemptAgentEndpoints({ agent_endpoints })).toEqual([`${SECOND}:8080`]);
});

test("no agent's port is exempt at a peer that announces none", () => {
  expect(exemptAgentEndpoints({ agent_endpoints: [] })).toEqual([]);
});

test("a stored plan without the peer's endpoints still lets the agents connect", () => {
  expect(exemptAgentEndpoints({})).toEqual([`${FIRST}:8080`, `${SECOND}:8080`]);
});
