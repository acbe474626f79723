import type { NetworkPlan, PlanAccess, PlanService } from "../../../src/plan/contract/plan.ts";
import type { HostConfig } from "../../../src/plan/desired/host-info.ts";
import type { HostLink } from "../../../src/plan/desired/host-links.ts";
import { type DesiredState, desiredState } from "../../../src/plan/gateway/desired-state.ts";
import { CONFIG, hostInfoFor, link, PEER_B, peer, plan, route, routesOf, service } from "../support/example.ts";
import { gatewayPlan, IN, LINKS, leg, OUT } from "./example.ts";

/**
 * One gateway for each configuration that the manual recommends. Each gateway serves 10.1.0.0/24, and the remote
 * network is 10.2.0.0/24.
 */

export interface Gateway {
  readonly plan: NetworkPlan;
  readonly links: readonly HostLink[];
  readonly config?: Partial<HostConfig>;
  /** The next hop of a default route through `lan0`. */
  readonly router?: string;
}

const LAN = "10.1.0.0/24";
const FAR = "10.2.0.0/24";
const LAPTOP = "100.96.0.2/32";
const TWIN = "peer_01CX5ZZKBKACTAV9WEVGEMMVTW";
const THIRD = "svc_7000000000000000000000000C";
const FOURTH = "svc_7000000000000000000000000D";

function extended(base: NetworkPlan, services: readonly PlanService[]): NetworkPlan {
  return { ...base, services: [...base.services, ...services] };
}

const simple = gatewayPlan({ cidr: LAN });

const dualStack = extended(
  gatewayPlan(
    { cidr: LAN },
    {
      address_sets: [
        [LAN, "fd00:1::/64"],
        [FAR, "fd00:2::/64"],
      ],
      matches: [
        { sources: 0, destinations: 1, ports: ["tcp/443", "udp/5060", "icmp"] },
        { sources: 1, destinations: 0, ports: ["tcp/179"], proxy: false },
      ],
      captured: [{ dest_cidr: FAR }, { dest_cidr: "fd00:2::/64" }],
      networks: [{ cidr: LAN }, { cidr: "fd00:1::/64" }],
    },
  ),
  [leg(THIRD, "entry", "fd00:1::/64", "fd00:2::/64"), leg(FOURTH, "exit", "fd00:2::/64", "fd00:1::/64")],
);

const twoGateways: NetworkPlan = {
  ...extended(gatewayPlan({ cidr: LAN, twin_addresses: ["10.1.0.2"] }), [
    leg(THIRD, "entry", LAN, FAR, { peer_id: TWIN }),
    leg(FOURTH, "exit", FAR, LAN, { peer_id: TWIN }),
  ]),
  peers: [...simple.peers, peer(TWIN, "twin", { addresses: ["10.71.2.3"] })],
};

const toInternet = (from: string): Partial<PlanAccess> => ({
  address_sets: [[from], ["0.0.0.0/0"]],
  matches: [{ sources: 0, destinations: 1 }],
});

const internetClient: NetworkPlan = {
  ...gatewayPlan(
    { cidr: LAN },
    { ...toInternet(LAN), captured: [{ dest_cidr: FAR }, { source_cidr: LAN, dest_cidr: "0.0.0.0/0" }] },
  ),
  services: [leg(OUT, "entry", LAN, "0.0.0.0/0", { fully_transparent: false })],
};

const internetGateway: NetworkPlan = {
  ...gatewayPlan({ cidr: LAN }, toInternet(FAR)),
  services: [leg(IN, "exit", FAR, "0.0.0.0/0", { fully_transparent: false })],
};

const devices = extended(
  gatewayPlan(
    { cidr: LAN },
    {
      address_sets: [[LAN], [FAR], [LAPTOP], ["0.0.0.0/0"]],
      matches: [
        { sources: 1, destinations: 0, ports: ["tcp/443"] },
        { sources: 2, destinations: 0, ports: ["tcp/22", "udp/53"] },
        { sources: 2, destinations: 1 },
        { sources: 2, destinations: 3 },
      ],
      networks: [{ cidr: LAN }, { cidr: LAPTOP }],
      devices: {
        peers: [{ public_key: "B".repeat(43), cidrs: [LAPTOP] }],
        range: "100.96.0.0/24",
        masqueraded: [LAN],
        has_internet: true,
      },
    },
  ),
  [leg(THIRD, "entry", LAPTOP, FAR)],
);

const MAPPED = "10.201.0.0/24";
const OLD_LAPTOP = "100.96.0.3/32";

/**
 * The second laptop has a WireGuard file from 0.4. The LAN reaches the internet through the remote site, and that
 * site's laptops visit this site.
 */
const devicesAndMapping: NetworkPlan = {
  ...gatewayPlan(
    { cidr: LAN, as: MAPPED },
    {
      address_sets: [[MAPPED], ["100.96.0.2/31"]],
      matches: [
        { sources: 1, destinations: 0, ports: ["tcp/22", "udp/53"] },
        { sources: 0, destinations: 1, ports: ["tcp/5900"] },
      ],
      captured: [{ dest_cidr: FAR }, { source_cidr: LAN, dest_cidr: "0.0.0.0/0" }],
      networks: [{ cidr: LAN, as: MAPPED }, { cidr: LAPTOP }, { cidr: OLD_LAPTOP }],
      devices: {
        peers: [
          { public_key: "B".repeat(43), cidrs: [LAPTOP], sees_mapped: true },
          { public_key: "C".repeat(43), cidrs: [OLD_LAPTOP] },
        ],
        range: "100.96.0.0/24",
        masqueraded: [LAN],
        has_internet: false,
      },
    },
  ),
  services: [],
  device_endpoints: [{ address: "198.51.100.7", port: 51_830 }],
};

const withOwnAddress = gatewayPlan(
  { cidr: LAN },
  { networks: [{ cidr: LAN }, { cidr: "10.213.0.1/32" }], own_addresses: ["10.213.0.1/32"] },
);

const hub = plan([
  service(OUT, "entry", { routes: [{ route_id: 1, priority: 0, source_cidr: "10.3.0.0/24", dest_cidr: FAR }] }),
  service(IN, "exit", {
    peer_id: PEER_B,
    fully_transparent: true,
    routes: [{ route_id: 1, priority: 0, source_cidr: "10.3.0.0/24", dest_cidr: "10.0.0.0/8" }],
  }),
]);

export const GATEWAYS = {
  "networks-and-rules": {
    plan: dualStack,
    links: [link("lan0", ["10.1.0.1/24", "fd00:1::1/64"]), link("wan0", ["203.0.113.2/24", "2001:db8::2/64"])],
  },
  mapped: { plan: gatewayPlan({ cidr: LAN, as: "10.201.0.0/24" }, { unmapped: ["192.168.1.0/24"] }), links: LINKS },
  masqueraded: {
    plan: { ...simple, services: simple.services.map((one) => ({ ...one, fully_transparent: one.role === "entry" })) },
    links: LINKS,
  },
  "two-gateways": { plan: twoGateways, links: LINKS },
  "internet-client": { plan: internetClient, links: LINKS },
  "internet-gateway": { plan: internetGateway, links: LINKS },
  devices: {
    plan: devices,
    links: LINKS,
    config: {
      devicePort: 51_820,
      exitPolicy: {
        allowHost: [{ cidr: "10.1.0.1/32", protocol: "udp", port: 53 }],
        allow: [],
        sources: ["100.96.0.0/24", FAR],
      },
    },
  },
  "devices-and-mapping": {
    plan: devicesAndMapping,
    links: LINKS,
    config: {
      devicePort: 51_830,
      exitPolicy: { allowHost: [{ cidr: "10.1.0.1/32", protocol: "udp", port: 53 }], allow: [MAPPED], sources: [] },
    },
  },
  resolver: {
    plan: { ...devices, resolver: { domain: "arctic.internal", records: [], forwards: [] } },
    links: LINKS,
    config: { devicePort: 51_830 },
  },
  "hub-with-bridge-and-vrf": {
    plan: hub,
    links: [
      ...LINKS,
      link("br0", ["172.17.0.1/16"], { kind: "bridge" }),
      link("blue", [], { kind: "vrf" }),
      link("eth2", [], { master: "blue" }),
    ],
  },
  "beside-router": { plan: withOwnAddress, links: [link("lan0", ["10.1.0.5/24"])], router: "10.1.0.1" },
  "without-namespace": { plan: simple, links: LINKS, config: { hasInnerNamespace: false } },
} satisfies Record<string, Gateway>;

/** The gateway forwards by itself, and its default route leads through `wan0` unless it has a `router`. */
export function stateOfGateway({ plan: of, links, config, router }: Gateway): DesiredState {
  const addresses = links.flatMap((one) => one.addresses.map(({ cidr }) => cidr.slice(0, cidr.indexOf("/"))));
  const host = hostInfoFor(of, {
    links,
    routes: [
      ...routesOf(links),
      router ? { ...route("0.0.0.0/0", "lan0"), gateways: { lan0: router } } : route("0.0.0.0/0", "wan0"),
    ],
    localNetworks: addresses.map((address) => `${address}/${address.includes(":") ? 128 : 32}`),
    baseSysctl: (path) => (path.endsWith("/forwarding") ? "1" : "0"),
  });
  return desiredState(of, host, { ...CONFIG, ...config });
}
