import { DEVICE_RESOLVER_ADDRESS } from "@arctic/core/access";
import { PROTOCOLS } from "@arctic/core/match";
import { expect, test } from "vitest";
import { formatAddress, type IpAddress, parseAddress } from "../../../src/base/addresses/cidr.ts";
import { checkPlan } from "../../../src/plan/contract/check-plan.ts";
import { decide } from "../../../src/plan/contract/decide.ts";
import { hostFactsOf } from "../../../src/plan/contract/host-facts.ts";
import type { Lookup } from "../../../src/plan/contract/lookup.ts";
import type { NetworkPlan } from "../../../src/plan/contract/plan.ts";
import { RESOLVER_ADDRESS } from "../../../src/plan/contract/resolver.ts";
import { routeTableOf } from "../../../src/plan/contract/route-table.ts";
import { resolverAddresses } from "../../../src/plan/gateway/routing/resolver-addresses.ts";
import { CanaryProbes } from "../../../src/resolver/canary-probes.ts";
import { proxyTable } from "../../../src/resolver/configuration.ts";
import { forwardingOf } from "../../../src/resolver/forwarders.ts";
import { hostInfoFor } from "../support/example.ts";
import { GATEWAYS } from "./gateways.ts";

const { plan, links } = GATEWAYS.resolver;
const FORWARD = { domain: "corp.example", servers: ["10.2.0.5"], reverse: [], aliases: [] };
const NAMES = { ...plan.resolver, forwards: [FORWARD] };
const address = (text: string): IpAddress => parseAddress(text) ?? expect.fail(text);

test("devices' files name the address that the host redirects", () => {
  expect(RESOLVER_ADDRESS).toBe(DEVICE_RESOLVER_ADDRESS);
});

test.each(["a/b", "a b", "a\nserver=/x/", "a#53", "*", ""])("a plan with the name %j is refused", (name) => {
  const changes = [
    { domain: name },
    { records: [{ name, addresses: [] }] },
    { forwards: [{ ...FORWARD, domain: name }] },
  ];
  for (const change of changes) expect(checkPlan({ ...plan, resolver: { ...NAMES, ...change } }).ok).toBe(false);
});

test.each([
  ["10.2.0.0/16", ["2.10.in-addr.arpa"]],
  ["10.2.4.0/23", ["4.2.10.in-addr.arpa", "5.2.10.in-addr.arpa"]],
  ["10.2.4.6/31", ["6.4.2.10.in-addr.arpa", "7.4.2.10.in-addr.arpa"]],
  ["fd00:a::/31", ["a.0.0.0.0.0.d.f.ip6.arpa", "b.0.0.0.0.0.d.f.ip6.arpa"]],
])("the reverse zones of %s cover exactly that network", (cidr, zones) => {
  const resolver = { ...NAMES, forwards: [{ ...FORWARD, reverse: [cidr] }] };
  const table = proxyTable({ plan: resolver, upstreams: [], outside: [], publicCanary: "x.example" });
  expect(table.unrestricted.routes.map(([key]) => key).filter((key) => /^\w.*\.arpa$/.test(key))).toEqual(zones);
});

test.each([
  ["127.0.0.53", []],
  ["203.0.113.2", []],
  ["10.1.0.1", ["10.1.0.1"]],
  ["0.0.0.0", ["10.1.0.1"]],
  ["::", ["10.1.0.1"]],
])("a program on port 53 of %s takes %j", (listener, taken) => {
  const found = resolverAddresses(routeTableOf(plan), hostInfoFor(plan, { links, dnsListeners: [address(listener)] }));
  expect(found.taken.map((own) => formatAddress(own.address))).toEqual(taken);
  expect(found.served).toHaveLength(1 - taken.length);
});

test("only DNS from the gateway's own site needs no rule", () => {
  const isAnswered = (of: NetworkPlan, source: string, port: number): boolean => {
    const flow = { source: address(source), destination: address(RESOLVER_ADDRESS), protocol: PROTOCOLS.udp, port };
    const verdict = decide(routeTableOf(of), flow, hostFactsOf());
    return verdict.type === "ignored" && verdict.code === "answered_by_resolver";
  };
  expect(["100.96.0.2", "10.1.0.7", "10.2.0.7"].map((source) => isAnswered(plan, source, 53))).toEqual([
    true,
    true,
    false,
  ]);
  expect(isAnswered(plan, "100.96.0.2", 54)).toBe(false);
  expect(isAnswered({ ...plan, resolver: undefined }, "100.96.0.2", 53)).toBe(false);
});

test("a forwarder behind a metered path is probed once an hour", () => {
  const pauseOf = (of: NetworkPlan) => forwardingOf(of, NAMES, true).checks[0]?.everyMs;
  const peers = plan.peers.map((peer) => ({ ...peer, is_metered: true as const }));
  expect([plan, { ...plan, is_metered: true as const }, { ...plan, peers }].map(pauseOf)).toEqual([
    30_000, 3_600_000, 3_600_000,
  ]);
});

test("a host whose own traffic is not carried sends no query to another site", () => {
  const { served, checks, faults } = forwardingOf(plan, NAMES, false);
  expect([served.forwards[0]?.servers, checks]).toEqual([[], []]);
  expect(faults).toEqual([{ code: "resolver_failed", facts: { cause: "own_traffic_off", domain: "corp.example" } }]);
});

test("a server is silent after three missed probes, and is then asked more often", async () => {
  const probe = { server: "10.2.0.5", canary: "x.corp.example", everyMs: 30_000 };
  const askedAt: number[] = [];
  const silentAt: number[] = [];
  let second = 0;
  const probes = new CanaryProbes(async (): Promise<Lookup> => {
    askedAt.push(second);
    return { status: second >= 30 && second < 35 ? "no_answer" : "NXDOMAIN", addresses: [], elapsed_ms: 0 };
  });
  for (; second < 70; second += 1) {
    await probes.run([probe, probe], () => second * 1_000);
    if (probes.outcomeOf(probe) === "silent") silentAt.push(second);
  }
  expect(askedAt).toEqual([0, 30, 31, 32, 37, 67]);
  expect(silentAt).toEqual([32, 33, 34, 35, 36]);
});
