import { expect, test } from "vitest";
import { REFUSAL_FAULTS } from "../../../../core/src/faults/refusals.ts";
import { createFlowFilter } from "../../../src/pegasus/ends/flow-filter.ts";
import type { OpenRequest } from "../../../src/pegasus/frames/frame.ts";
import { decide, type Flow, type Verdict } from "../../../src/plan/contract/decide.ts";
import { hostFactsOf } from "../../../src/plan/contract/host-facts.ts";
import { legsOf } from "../../../src/plan/contract/legs.ts";
import type { ExitPolicy, NetworkPlan } from "../../../src/plan/contract/plan.ts";
import { link, ON_LAN, onLan, PEER_B, plan, routed } from "../support/example.ts";
import { gatewayPlan, IN, ip, LINKS, leg, stateOf } from "./example.ts";

const LAN = { cidr: "10.1.0.0/24" };
const FAR = "10.2.0.0/24";
const DEVICE = "10.213.0.1/32";
const ANYWHERE = "0.0.0.0/0";
const EVERYTHING = { address_sets: [[ANYWHERE]], matches: [{ sources: 0, destinations: 0 }] };

const GATEWAY = gatewayPlan(LAN);
const WITH_TWIN = gatewayPlan({ ...LAN, twin_addresses: ["10.1.0.2"] });
const WITH_UNMAPPED = gatewayPlan(LAN, { unmapped: ["192.168.1.0/24"] });
const WITH_DEVICE = gatewayPlan(LAN, {
  ...EVERYTHING,
  networks: [LAN, { cidr: DEVICE }],
  devices: { peers: [{ public_key: "A".repeat(43), cidrs: [DEVICE] }], masqueraded: [], has_internet: false },
});
const OPEN_EXIT = { ...gatewayPlan(LAN, EVERYTHING), services: [leg(IN, "exit", ANYWHERE, ANYWHERE)] };
const WIDE_SERVICE = leg(IN, "exit", ANYWHERE, ANYWHERE, { is_filtered: undefined, fully_transparent: false });
const HUB = { ...GATEWAY, services: [...GATEWAY.services.slice(0, 1), WIDE_SERVICE] };
const SUSPENDED = plan([{ ...routed("entry"), refuse: "the license has expired" }]);

interface Options {
  readonly port?: number;
  readonly from?: NonNullable<Flow["from"]>;
  readonly policy?: Partial<ExitPolicy>;
  readonly hasInnerNamespace?: boolean;
}

function atEntry(of: NetworkPlan, source: string, destination: string, options: Options = {}): Verdict {
  const { port = 443, from, policy, hasInnerNamespace = true } = options;
  const links = [...LINKS, link("dmz0", ["198.51.100.1/24"])];
  const { routes, site } = stateOf(of, { links }, { hasInnerNamespace });
  const host = hostFactsOf({ ...site, exit_policy: { allowHost: [], allow: [], sources: [], ...policy } });
  const flow = { source: ip(source), destination: ip(destination), protocol: 6, port };
  return decide(routes, from === undefined ? flow : { ...flow, from }, host);
}

function atExit(of: NetworkPlan, source: string, destination: string, options: Options = {}): Verdict {
  return atEntry(of, source, destination, { from: { peerId: PEER_B }, ...options });
}

const byInterface = (serviceId: string): Options => ({ from: { serviceId, byInterface: true } });

/** The verdict for a flow that arrives on a Pegasus link. */
function onLink(changes: Partial<OpenRequest>, fingerprint = "aa"): Verdict {
  const peers = [{ peerId: PEER_B, addresses: [], port: 61_000, tlsFingerprint: "aa" }];
  const filter = createFlowFilter({ peers, services: legsOf(GATEWAY), clusterPorts: [] }, hostFactsOf());
  const source = { address: ip("10.2.0.9"), port: 40_000 };
  const destination = { address: ip("10.1.0.7"), port: 443 };
  return filter({ serviceId: IN, source, destination, transparent: true, byInterface: false, ...changes }, fingerprint);
}

/** For each refusal code and cause, the verdict for a flow and the expected start of its text. */
const CASES: Record<string, [verdict: Verdict, start: string]> = {
  families_differ: [
    atEntry(GATEWAY, "10.1.0.7", "fd00::1"),
    "refused: 10.1.0.7 and fd00::1 are in different address families",
  ],
  "no_rule at_entry": [
    atEntry(GATEWAY, "10.1.0.7", "10.2.0.9", { port: 22 }),
    "refused: no access rule lets 10.1.0.7 reach tcp/22 of 10.2.0.9 from this host",
  ],
  "no_rule by_service": [
    atEntry({ ...GATEWAY, services: [{ ...WIDE_SERVICE, role: "entry", is_limited: true }] }, "10.1.0.7", "10.2.0.9"),
    "refused: no access rule lets 10.1.0.7 reach tcp/443 of 10.2.0.9, and the service",
  ],
  "no_rule at_exit": [
    atExit(GATEWAY, "10.2.0.9", "10.1.0.7", { port: 22 }),
    "refused: no access rule lets 10.2.0.9 reach tcp/22 of 10.1.0.7",
  ],
  "address_forbidden at_entry": [atEntry(GATEWAY, "10.1.0.7", "224.0.0.1"), "ignored: 224.0.0.1 is multicast"],
  "address_forbidden source": [
    atExit(OPEN_EXIT, "224.0.0.1", "10.1.0.7"),
    "refused: the source 224.0.0.1 is multicast",
  ],
  "address_forbidden destination": [
    atExit(OPEN_EXIT, "10.2.0.9", "224.0.0.1"),
    "refused: the destination 224.0.0.1 is multicast",
  ],
  allowed_within_site: [atEntry(WITH_DEVICE, "10.213.0.1", "10.1.0.7"), "ignored: a rule allows it"],
  not_a_gateway: [atEntry(WITH_DEVICE, "10.213.0.1", "192.0.2.9"), "refused: this host is not a gateway for 192.0.2.9"],
  destination_connected: [atEntry(GATEWAY, "10.1.0.7", "10.1.0.8"), "ignored: this host is in the network 10.1.0.0/24"],
  destination_unmapped: [atEntry(WITH_UNMAPPED, "10.1.0.7", "192.168.1.5"), "refused: 192.168.1.5 is valid only"],
  destination_unknown: [atEntry(GATEWAY, "10.1.0.7", "192.0.2.9"), "ignored: no network or service leads to 192.0.2.9"],
  source_not_routed: [
    atEntry(plan([{ ...routed("entry"), name: "web" }]), "10.1.0.7", "10.71.3.2"),
    "ignored: web leads to 10.71.3.2, but its route 10.71.1.0/24 → 10.71.3.0/24 does not cover the client 10.1.0.7",
  ],
  service_unknown: [onLink({ serviceId: ON_LAN }), `refused: service ${ON_LAN} does not end here`],
  wrong_peer: [onLink({}, "bb"), `refused: the flow did not come from ${PEER_B}`],
  transparency_differs: [
    onLink({ transparent: false }),
    `refused: the entry and the exit disagree about whether ${IN}`,
  ],
  flow_not_routed: [atExit(GATEWAY, "10.3.0.9", "10.1.0.7"), `refused: no route of ${PEER_B} leads from 10.3.0.9`],
  no_service_interface: [atExit(GATEWAY, "10.2.0.9", "10.1.0.7", byInterface(IN)), `refused: ${IN} has no interface`],
  source_outside_interface: [
    atExit(plan([onLan("exit")]), "10.2.0.9", "10.1.0.7", byInterface(ON_LAN)),
    "refused: 10.2.0.9 is in no network of the interface",
  ],
  source_is_host: [atExit(OPEN_EXIT, "10.1.0.1", "10.1.0.7"), "refused: the source 10.1.0.1 is this host itself"],
  source_not_allowed: [
    atExit(GATEWAY, "10.2.0.9", "10.1.0.7", { policy: { sources: ["10.3.0.0/24"] } }),
    "refused: this host's exit_sources does not list 10.2.0.9",
  ],
  "source_is_local transparent": [
    atExit(OPEN_EXIT, "10.1.0.8", "10.1.0.7"),
    "refused: 10.1.0.8 lies in a network of this host, and exit_sources",
  ],
  "source_is_local onward_by_rule": [
    atExit(HUB, "10.1.0.7", "10.2.0.9"),
    "refused: 10.1.0.7 lies in a network of this host, whose rules",
  ],
  destination_is_host: [
    atExit(GATEWAY, "10.2.0.9", "10.1.0.1"),
    "refused: the destination 10.1.0.1 is this host itself:",
  ],
  gateway_not_named: [
    atExit(GATEWAY, "10.2.0.9", "10.1.0.1", { policy: { hostRules: true } }),
    "refused: the destination 10.1.0.1 is this host itself, and a rule must name it",
  ],
  destination_is_twin: [atExit(WITH_TWIN, "10.2.0.9", "10.1.0.2"), "refused: 10.1.0.2 is another gateway"],
  destination_not_allowed: [
    atExit(GATEWAY, "10.2.0.9", "10.1.0.7", { policy: { allow: [FAR] } }),
    "refused: this host's exit_allow does not list 10.1.0.7",
  ],
  destination_in_lan: [
    atExit(OPEN_EXIT, "10.2.0.9", "198.51.100.9"),
    "refused: 198.51.100.9 is in the exit's LAN 198.51.100.0/24",
  ],
  service_refused: [atEntry(SUSPENDED, "10.71.1.2", "10.71.3.2"), "refused: the license has expired"],
  no_route: [
    atExit(gatewayPlan({ cidr: "10.42.0.0/24" }), "10.2.0.9", "10.42.0.7"),
    "refused: this host has no route to 10.42.0.0/24",
  ],
  no_namespace: [
    atEntry(gatewayPlan({ ...LAN, as: "10.201.0.0/24" }), "10.1.0.7", "10.2.0.9", { hasInnerNamespace: false }),
    "refused: the data plane has no network namespace",
  ],
};

test.each(Object.entries(CASES))("a flow gets the code and the sentence of %s", (name, [verdict, start]) => {
  if (verdict.type === "carried") expect.fail("the flow is carried");
  const [code, cause] = name.split(" ");
  expect([verdict.code, verdict.facts.cause]).toEqual([code, cause]);
  expect(`${verdict.type}: ${verdict.reason}`.slice(0, start.length)).toBe(start);
});

test("every code and cause in the table of refusals has a flow above", () => {
  const names = Object.entries(REFUSAL_FAULTS).flatMap(([code, entry]) =>
    typeof entry === "function" ? code : Object.keys(entry).map((cause) => `${code} ${cause}`),
  );
  expect(Object.keys(CASES)).toEqual(expect.arrayContaining(names));
});

test("a route to the internet does not carry a packet to the site's own mapped addresses", () => {
  const mapped = gatewayPlan({ ...LAN, as: "10.201.0.0/24" }, EVERYTHING);
  const withInternet = { ...mapped, services: [leg(IN, "entry", undefined, ANYWHERE)] };
  expect(atEntry(withInternet, "10.1.0.7", "192.0.2.9").type).toBe("carried");
  expect(atEntry(withInternet, "10.1.0.7", "10.201.0.9").type).not.toBe("carried");
});
