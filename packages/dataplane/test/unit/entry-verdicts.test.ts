import { expect, test } from "vitest";
import { parseAddress } from "../../src/base/addresses/cidr.ts";
import { hopsOfProbe } from "../../src/monitoring/diagnose/trace.ts";
import type { ProbeOutcome } from "../../src/pegasus/contract.ts";
import { decide, routeText } from "../../src/plan/contract/decide.ts";
import type { ExitReports } from "../../src/plan/contract/exit-report.ts";
import { hostFactsOf } from "../../src/plan/contract/host-facts.ts";
import type { NetworkPlan, PlanRoute } from "../../src/plan/contract/plan.ts";
import { routeTableOf } from "../../src/plan/contract/route-table.ts";
import { PEER_B, plan, service } from "./support/example.ts";

const addressOf = (text: string) => {
  const address = parseAddress(text);
  if (address === undefined) throw new Error(`${text} is no address`);
  return address;
};

/** A gateway in 10.71.1.0/24 that is the entry of three services and the exit of a fourth. */
const OFFICE = "svc_01CX5ZZKBKACTAV9WEVGEMMVRA";
const WIDE = "svc_01CX5ZZKBKACTAV9WEVGEMMVRB";
const LATER = "svc_01CX5ZZKBKACTAV9WEVGEMMVRC";
const ARRIVING = "svc_01CX5ZZKBKACTAV9WEVGEMMVRD";
const route = (dest_cidr?: string, source_cidr?: string, priority = 0): PlanRoute => ({
  route_id: 1,
  priority,
  ...(dest_cidr === undefined ? {} : { dest_cidr }),
  ...(source_cidr === undefined ? {} : { source_cidr }),
});
const PLAN = plan([
  service(OFFICE, "entry", { name: "office", routes: [route("10.71.3.0/24", "10.71.1.0/24")] }),
  service(WIDE, "entry", { name: "wide", routes: [route("10.0.0.0/8"), route("fd71::/16")] }),
  service(LATER, "entry", { name: "later", routes: [route("10.0.0.0/8"), route("10.9.0.0/16", "10.71.9.0/24")] }),
  service(ARRIVING, "exit", { name: "arriving", routes: [route("192.0.2.0/24")] }),
]);
const CONNECTED = ["10.71.1.1/24", "10.71.2.1/24"];

function verdictOf(of: NetworkPlan, source: string, destination: string, addresses: string[], reports?: ExitReports) {
  const host = hostFactsOf({ links: [{ name: "lan0", is_uplink: false, addresses }] });
  const flow = { source: addressOf(source), destination: addressOf(destination), protocol: 6, port: 443 };
  return decide(routeTableOf(of, reports), flow, host);
}

test.each([
  ["the route with source and destination wins", "10.71.1.9", "10.71.3.5", "office: 10.71.1.0/24 → 10.71.3.0/24"],
  ["another client takes the wider route", "10.71.9.9", "10.71.3.5", "wide: any → 10.0.0.0/8"],
  ["of equal routes the older service's wins", "10.71.1.9", "10.200.0.1", "wide: any → 10.0.0.0/8"],
  ["IPv6 has its own routes", "fd71:1::9", "fd71:3::5", "wide: any → fd71::/16"],
])("%s", (_, source, destination, expected) => {
  const verdict = verdictOf(PLAN, source, destination, CONNECTED);
  if (verdict.type !== "carried") throw new Error(verdict.reason);
  expect(`${verdict.legs[0].name}: ${verdict.route && routeText(verdict.route, verdict.legs[0])}`).toBe(expected);
});

test.each([
  ["10.71.1.9", "10.71.2.7", /this host is in the network 10\.71\.2\.0\/24 itself/],
  ["10.71.1.9", "192.0.2.7", /^no network or service leads to 192\.0\.2\.7: .* arctic networks add/],
  ["10.71.1.9", "169.254.169.254", /is a metadata address, and no service carries/],
  ["fd71:1::9", "10.71.3.5", /are in different address families/],
])("no service matches from %s to %s, and the reason says why", (source, destination, reason) => {
  expect(verdictOf(PLAN, source, destination, CONNECTED)).toMatchObject({ reason: expect.stringMatching(reason) });
});

test("a service that leads there for other clients is named", () => {
  const only = plan([service(OFFICE, "entry", { name: "office", routes: [route("10.71.3.0/24", "10.71.1.0/24")] })]);
  expect(verdictOf(only, "10.71.8.9", "10.71.3.5", [])).toMatchObject({
    type: "ignored",
    reason: expect.stringMatching(/^office leads to 10\.71\.3\.5, but .* does not cover the client 10\.71\.8\.9/),
  });
});

test.each<[ProbeOutcome, string]>([
  [{ type: "connected", afterMs: 12 }, "link ok, exit ok, destination ok"],
  [{ type: "no_link", reason: "refused" }, "link failing"],
  [{ type: "reset", code: "not_admitted" }, "link ok, exit failing"],
  [{ type: "reset", code: "connect_refused" }, "link ok, exit ok, destination failing"],
  [{ type: "reset", code: "link_lost" }, "link failing"],
  [{ type: "silent", afterMs: 3_500 }, "link ok, exit unknown, destination failing"],
])("a flow that ends as %j shows where it failed", (outcome, expected) => {
  const question = {
    protocol: "tcp",
    source: addressOf("10.71.1.9"),
    destination: addressOf("10.71.3.5"),
    port: 443,
  } as const;
  const hops = hopsOfProbe(outcome, question, "gamma");
  expect(hops.map(({ name, status }) => `${name} ${status}`).join(", ")).toBe(expected);
});

test("an exit that is out of use is not predicted while another one serves its networks", () => {
  const reports = new Map([[PEER_B, { peerId: PEER_B, isAnswering: true, roundTripMs: 0, lostServiceIds: [WIDE] }]]);
  const verdict = verdictOf(PLAN, "10.71.1.9", "10.200.0.1", CONNECTED, reports);
  expect(verdict).toMatchObject({ legs: [{ name: "later" }, { name: "wide" }] });
});

test("exits with weights are predicted for different clients", () => {
  const routes = [{ ...route("10.0.0.0/8"), weight: 1 }];
  const shared = plan([service(WIDE, "entry", { routes }), service(LATER, "entry", { routes })]);
  const predicted = Array.from({ length: 50 }, (_, host) => {
    const verdict = verdictOf(shared, `192.0.2.${host}`, "10.0.0.1", []);
    return verdict.type === "carried" && verdict.legs[0].serviceId;
  });
  expect(new Set(predicted)).toEqual(new Set([WIDE, LATER]));
});
