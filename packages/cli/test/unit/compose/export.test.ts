import { samplePeer, sampleService } from "@arctic/testkit/cli/samples.ts";
import { expect, test } from "vitest";
import { composeFrom } from "../../../src/compose/export.ts";
import { composeText } from "../../../src/compose/format.ts";
import { composePlan } from "../../../src/compose/plan.ts";
import { parseCompose } from "../../../src/compose/read.ts";

const alpha = samplePeer("alpha", { entry: { role: "server", claimed_at: "2026-01-01T00:00:00.000Z" } });
const beta = samplePeer("beta", { api_access: "internal" });
const left = samplePeer("gone", { state: "left" });
const services = [
  sampleService("web", {
    requires_interface: true,
    desired_ipv4_cidr: "10.0.0.9/24",
    fully_transparent: true,
    bandwidth_limit_mbps: 100,
    routes: [],
  }),
  sampleService("lan", {
    routes: [{ route_id: 3, priority: -2, source_cidr: "10.0.0.0/24", dest_cidr: "10.9.0.0/16" }],
  }),
];

test("an exported file matches the cluster", () => {
  const text = composeText(composeFrom([alpha, beta, left], services, undefined));
  const compose = parseCompose(text, "f");
  const peerByName = new Map([alpha, beta].map((peer) => [peer.name, { type: "member" as const, peer }]));
  expect(composePlan(compose, { peerByName, services }, { isPruning: true })).toMatchObject({
    steps: [],
    unreachable: [],
    unlisted: [],
  });
});

test("the exported file is readable", () => {
  expect(composeText(composeFrom([beta, alpha], services.slice(0, 1), "license.json"))).toMatchSnapshot();
});

test("two peers with the same name cannot be exported", () => {
  const twin = samplePeer("alpha", { id: beta.id });
  expect(() => composeFrom([alpha, twin], [], undefined)).toThrow('are both named "alpha"');
});

test("a service that a compose file would refuse cannot be exported", () => {
  const empty = sampleService("empty", { routes: [] });
  expect(() => composeFrom([alpha, beta], [empty], undefined)).toThrow("empty has neither a route nor an interface");
});

test.each([
  { fixed: [], written: "auto" },
  { fixed: ["10.0.0.2:8080"], written: ["10.0.0.2:8080"] },
])(
  "an export with the addresses $written still matches after an observed address has changed",
  ({ fixed, written }) => {
    const seenAt = (address: string) =>
      samplePeer("beta", { address, addresses: [...fixed, address], fixed_addresses: fixed });
    const compose = parseCompose(composeText(composeFrom([seenAt("203.0.113.3:8080")], [], undefined)), "f");
    expect(compose.peers[0]?.addresses).toEqual(written);
    const peerByName = new Map([["beta", { type: "member" as const, peer: seenAt("203.0.113.33:8080") }]]);
    expect(composePlan(compose, { peerByName, services: [] }, { isPruning: true }).steps).toEqual([]);
  },
);
