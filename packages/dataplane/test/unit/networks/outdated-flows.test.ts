import { expect, test } from "vitest";
import type { TrackedFlow } from "../../../src/base/linux/netlink/conntrack.ts";
import type { NetworkPlan } from "../../../src/plan/contract/plan.ts";
import { LABEL, MAPPED_DEVICE_MARK } from "../../../src/plan/desired/mark.ts";
import { link, ON_LAN, PEER_B, service } from "../support/example.ts";
import { gatewayPlan, IN, ip, leg, OUT, stateOf } from "./example.ts";

const LAN = gatewayPlan({ cidr: "10.1.0.0/24" });
const MAPPED = gatewayPlan({ cidr: "10.1.0.0/24", as: "10.201.0.0/24" });
const MASQUERADED = {
  ...LAN,
  services: LAN.services.map((one) => ({ ...one, fully_transparent: one.role === "entry" })),
};
const WITHOUT_RULES = gatewayPlan({ cidr: "10.1.0.0/24" }, { matches: [] });
const WITHOUT_NETWORK = {
  ...gatewayPlan({ cidr: "10.1.0.0/24" }, { captured: [{ dest_cidr: "10.3.0.0/24" }] }),
  services: [],
};
const PLANS = { LAN, MAPPED, MASQUERADED, WITHOUT_RULES, WITHOUT_NETWORK };

/** `SOURCE DESTINATION` of the first packet, and of its reply if NAT has changed them. */
function entry(text: string, labels: number[] = [], more: Partial<TrackedFlow> = {}, protocol = 17): TrackedFlow {
  const [source = "", destination = "", replySource = destination, replyDestination = source] = text.split(" ");
  const tuple = (from: string, to: string) => ({
    source: ip(from),
    destination: ip(to),
    protocol,
    port: 5060,
    sourcePort: 5060,
  });
  return {
    original: tuple(source, destination),
    reply: tuple(replySource, replyDestination),
    mark: 0,
    zone: 0,
    hasSeenReply: true,
    isExpected: false,
    hasLabel: (bit) => labels.includes(bit),
    ...more,
  };
}

const keptBy = (isOutdated: (plan: NetworkPlan) => boolean): string =>
  Object.entries(PLANS)
    .flatMap(([name, plan]) => (isOutdated(plan) ? [] : name))
    .join(" ");

const ALL = Object.keys(PLANS).join(" ");

test.each([
  ["a flow to the internet", entry("10.1.0.7 198.51.100.1 198.51.100.1 203.0.113.2"), ALL],
  ["a flow to the gateway", entry("10.1.0.7 10.1.0.1"), ALL],
  ["a visitor of a port forward", entry("198.51.100.1 203.0.113.2 10.1.0.7 198.51.100.1"), ALL],
  ["a flow in another program's zone", entry("10.1.0.7 10.2.0.9", [], { zone: 5 }), ALL],
  ["an open TCP connection", entry("10.1.0.7 10.2.0.9", [LABEL.captured], {}, 6), ALL],
  ["a flow into the veth", entry("10.1.0.7 10.2.0.9", [LABEL.captured]), "LAN MAPPED MASQUERADED"],
  ["a flow that is older than its route", entry("10.1.0.7 10.2.0.9 10.2.0.9 203.0.113.2"), "WITHOUT_NETWORK"],
  ["the far site's flow by the uplink", entry("10.2.0.9 10.1.0.7", [LABEL.outside]), "WITHOUT_NETWORK"],
  ["a flow out of the veth", entry("10.2.0.9 10.1.0.7", [LABEL.fromVeth]), "LAN MAPPED"],
  [
    "a masqueraded one",
    entry("10.2.0.9 10.1.0.7 10.1.0.7 10.1.0.1", [LABEL.fromVeth, LABEL.masqueraded]),
    "MASQUERADED",
  ],
  ["an answer from another port", entry("10.1.0.7 10.2.0.9", [LABEL.toVeth]), "LAN MAPPED"],
  ["a masqueraded answer", entry("10.1.0.7 10.1.0.1 10.2.0.9 10.1.0.7", [LABEL.toVeth]), "MASQUERADED"],
  ["a flow of a deleted device", entry("100.96.0.2 10.1.0.7", [LABEL.device]), ""],
])("the host keeps %s only under the plans that would treat it the same", (_, flow, expected) => {
  expect(keptBy((plan) => stateOf(plan).outdatedFlows().host(flow))).toBe(expected);
});

test.each([
  ["10.1.0.1", 53, true],
  ["198.19.0.53", 53, true],
  ["10.1.0.1", 61_053, false],
  ["198.51.100.1", 53, false],
])("a new resolver forgets a query to %s that is answered from port %i: %s", (server, sourcePort, expected) => {
  const { original, reply, ...rest } = entry(`10.1.0.7 ${server}`);
  const query = { ...rest, original: { ...original, port: 53 }, reply: { ...reply, sourcePort } };
  const resolver = { domain: "arctic.internal", records: [], forwards: [] };
  expect(
    stateOf({ ...LAN, resolver })
      .outdatedFlows()
      .host(query),
  ).toBe(expected);
});

test("a host without traffic, and so without a table, keeps only the TCP connections that Arctic never carried", () => {
  const isOutdated = stateOf({ ...LAN, services: [], access: undefined }).outdatedFlows().host;
  const labels = [[LABEL.captured], [LABEL.fromVeth], [LABEL.device], [LABEL.outside], []];
  expect(labels.map((own) => isOutdated(entry("10.1.0.7 10.2.0.9", own, {}, 6)))).toEqual([
    true,
    true,
    true,
    false,
    false,
  ]);
});

test.each([
  ["a flow into the tunnel", OUT, entry("10.1.0.7 10.2.0.9"), "LAN MASQUERADED"],
  ["a mapped one", OUT, entry("10.1.0.7 10.2.0.9 10.2.0.9 10.201.0.7"), "MAPPED"],
  ["a flow out of the tunnel", IN, entry("10.2.0.9 10.1.0.7"), "LAN"],
  ["a masqueraded one", IN, entry("10.2.0.9 10.1.0.7", [LABEL.masqueraded]), "MASQUERADED"],
  ["a mapped one", IN, entry("10.2.0.9 10.201.0.7 10.1.0.7 10.2.0.9"), "MAPPED"],
  ["one in the zone of its peer, which a service has carried", IN, entry("10.2.0.9 10.1.0.7", [], { zone: 1 }), ""],
])("the inner namespace keeps %s only under the plans that would treat it the same", (_, id, flow, expected) => {
  const mark = stateOf(LAN).markByService.get(id) ?? 0;
  expect(
    keptBy((plan) =>
      stateOf(plan)
        .outdatedFlows()
        .inner({ ...flow, mark }),
    ),
  ).toBe(expected);
});

test("if the client's gateway stops answering, an exit forgets only the flows whose replies find the other gateway", () => {
  const matches = [
    { sources: 1, destinations: 0, ports: ["tcp/22"], proxy: false as const },
    { sources: 1, destinations: 0 },
    { sources: 0, destinations: 1 },
  ];
  const plan = gatewayPlan({ cidr: "10.1.0.0/24" }, { matches });
  const toTwin = leg(`${OUT.slice(0, -1)}C`, "entry", undefined, "10.2.0.0/24", {
    peer_id: "peer_01EX5ZZKBKACTAV9WEVGCRXSSD",
  });
  const silent = { peerId: PEER_B, isAnswering: false, roundTripMs: 0, lostServiceIds: [] };
  const state = stateOf(
    { ...plan, services: [...plan.services, toTwin] },
    { exitReports: new Map([[PEER_B, silent]]) },
  );
  const isForgotten = (protocol: number, port: number): boolean => {
    const flow = entry("10.2.0.9 10.1.0.7", [], { mark: state.markByService.get(IN) ?? 0 }, protocol);
    return state.outdatedFlows().inner({ ...flow, original: { ...flow.original, port } });
  };
  expect({ udp: isForgotten(17, 53), unproxied: isForgotten(6, 22), diverted: isForgotten(6, 443) }).toEqual({
    udp: true,
    unproxied: true,
    diverted: false,
  });
});

function withDevice(options: { as?: string; isMasqueraded?: boolean; seesMapped?: true }): NetworkPlan {
  const lan = { cidr: "10.1.0.0/24", as: options.as };
  const cidrs = ["10.213.0.7/32"];
  const access = {
    address_sets: [cidrs, [lan.as ?? lan.cidr]],
    matches: [
      { sources: 0, destinations: 1 },
      { sources: 1, destinations: 0 },
    ],
    networks: [lan, { cidr: "10.213.0.7/32" }],
    devices: {
      peers: [{ public_key: "A".repeat(43), cidrs, sees_mapped: options.seesMapped }],
      masqueraded: options.isMasqueraded ? [lan.cidr] : [],
      has_internet: false,
    },
  };
  return { ...gatewayPlan(lan, access), services: [] };
}

const DEVICE_PLANS = {
  unmapped: withDevice({}),
  oldFile: withDevice({ as: "10.201.0.0/24" }),
  newFile: withDevice({ as: "10.201.0.0/24", seesMapped: true }),
  masqueraded: withDevice({ as: "10.201.0.0/24", isMasqueraded: true }),
  remapped: withDevice({ as: "10.202.0.0/24", seesMapped: true }),
};

test.each<[string, "host" | "inner", TrackedFlow, string]>([
  ["to a real address", "host", entry("10.213.0.7 10.1.0.7", [LABEL.device]), "unmapped oldFile newFile remapped"],
  [
    "into the veth",
    "host",
    entry("10.213.0.7 10.201.0.7", [LABEL.device, LABEL.captured]),
    "oldFile newFile masqueraded",
  ],
  [
    "that is translated",
    "inner",
    entry("10.213.0.7 10.201.0.7 10.1.0.7", [], { mark: MAPPED_DEVICE_MARK }),
    "oldFile newFile masqueraded",
  ],
  ["out of the veth", "host", entry("10.213.0.7 10.1.0.7", [LABEL.fromVeth]), "oldFile newFile remapped"],
  ["from a real address", "host", entry("10.1.0.7 10.213.0.7", [LABEL.device]), "unmapped oldFile masqueraded"],
  ["from a mapped address", "host", entry("10.1.0.7 10.213.0.7 10.213.0.7 10.201.0.7", [LABEL.device]), "newFile"],
])("a device's flow %s lasts only under the plans that would translate it the same", (_, namespace, flow, expected) => {
  const keeping = Object.entries(DEVICE_PLANS).filter(([, plan]) => !stateOf(plan).outdatedFlows()[namespace](flow));
  expect(keeping.map(([name]) => name).join(" ")).toBe(expected);
});

test.each([
  ["from the LAN", OUT, entry("10.1.0.7 10.2.0.9", [LABEL.captured])],
  ["into the LAN", IN, entry("10.2.0.9 10.1.0.7", [LABEL.fromVeth])],
])("a flow %s is kept while the host has lost that LAN, unless its rule is deleted", (_, id, flow) => {
  const lost = { links: [link("wan0", ["203.0.113.2/24"])], exitNetworks: stateOf(LAN).exitNetworks };
  const mark = stateOf(LAN).markByService.get(id) ?? 0;
  const isOutdatedUnder = (plan: NetworkPlan) => {
    const { host, inner } = stateOf(plan, lost).outdatedFlows();
    return [host(flow), inner({ ...flow, mark })];
  };
  expect(stateOf(LAN, lost).site.faults).toMatchObject([{ code: "no_route" }]);
  expect(isOutdatedUnder(LAN)).toEqual([false, false]);
  expect(isOutdatedUnder(WITHOUT_RULES)).toEqual([true, true]);
});

test("an exit keeps a flow that the kernel gave to a service's interface, although a rule matches it too", () => {
  const onLan = service(ON_LAN, "exit", { peer_id: PEER_B, interface: { ipv4_cidr: "10.2.0.200/24" }, routes: [] });
  const state = stateOf({ ...LAN, services: [...LAN.services, onLan] });
  const { host, inner } = state.outdatedFlows();
  const mark = state.markByService.get(ON_LAN) ?? 0;
  expect(inner(entry("10.2.0.9 10.1.0.7", [LABEL.masqueraded], { mark }))).toBe(false);
  expect(host(entry("10.2.0.9 10.1.0.7 10.1.0.7 10.1.0.1", [LABEL.fromVeth, LABEL.masqueraded]))).toBe(false);
});

test("a masqueraded connection outlasts the loss of the host's address, until the LAN has another address", () => {
  const flow = entry(
    "10.2.0.9 10.1.0.7 10.1.0.7 10.1.0.1",
    [LABEL.fromVeth, LABEL.masqueraded, LABEL.lanSource],
    {},
    6,
  );
  const isOutdatedWith = (...addresses: string[]) => {
    const links = [
      link(
        "lan0",
        addresses.map((one) => `${one}/24`),
      ),
    ];
    const localNetworks = addresses.map((one) => `${one}/32`);
    return stateOf(MASQUERADED, { links, localNetworks }).outdatedFlows().host(flow);
  };
  expect([isOutdatedWith("10.1.0.1"), isOutdatedWith(), isOutdatedWith("10.1.0.2")]).toEqual([false, false, true]);
});
