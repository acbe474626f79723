import { expect } from "vitest";
import { networkOf } from "../../../src/base/addresses/cidr.ts";
import type { NetworkPlan, PlanPeer, PlanService } from "../../../src/plan/contract/plan.ts";
import { allocate, NO_ALLOCATIONS } from "../../../src/plan/desired/allocation.ts";
import type { HostConfig, HostInfo, HostRoute } from "../../../src/plan/desired/host-info.ts";
import { connectedNetworksOf, type HostLink } from "../../../src/plan/desired/host-links.ts";

/**
 * An example host with two interfaces, and a plan with one routed service and one service that has its own interface.
 */

export const PEER_A = "peer_01ARZ3NDEKTSV4RRFFQ69G5FAV";
export const PEER_B = "peer_01BX5ZZKBKACTAV9WEVGEMMVRZ";
export const ROUTED = "svc_01CX5ZZKBKACTAV9WEVGEMMVR1";
export const ON_LAN = "svc_01CX5ZZKBKACTAV9WEVGEMMVR2";

export const CONFIG: HostConfig = {
  tunnelInterface: "tempest0",
  tunnelPort: 51_840,
  pegasusPort: 61_000,
  capturePort: 61_001,
  hasInnerNamespace: true,
  namespacePath: "/proc/1/fd/3",
  exitPolicy: { allowHost: [], allow: [], sources: [] },
  capturesOwnTraffic: true,
  packetLogGroup: 9700,
};

export const LINKS: HostLink[] = [
  link("lo", ["127.0.0.1/8", "::1/128"], { isLoopback: true, mtu: 65_536 }),
  link("lan0", ["10.71.1.1/24", "fd71:1::1/64"]),
  link("wan0", ["10.71.2.1/24", "fd71:2::1/64"]),
];

export const peer = (peerId: string, name: string, more: Partial<PlanPeer> = {}): PlanPeer => ({
  peer_id: peerId,
  name,
  addresses: ["10.71.2.2", "fd71:2::2"],
  pegasus: { port: 61_000, tls_fingerprint: "ab".repeat(32) },
  tunnel: { public_key: "A".repeat(43), port: 51_840 },
  ...more,
});

export function service(serviceId: string, role: "entry" | "exit", more: Partial<PlanService> = {}): PlanService {
  return {
    service_id: serviceId,
    name: serviceId,
    role,
    peer_id: role === "entry" ? PEER_B : PEER_A,
    fully_transparent: false,
    bandwidth_limit_mbps: 0,
    routes: [],
    ...more,
  };
}

export const routed = (role: "entry" | "exit"): PlanService =>
  service(ROUTED, role, {
    bandwidth_limit_mbps: 10,
    routes: [
      { route_id: 1, priority: 0, source_cidr: "10.71.1.0/24", dest_cidr: "10.71.3.0/24" },
      { route_id: 2, priority: 0, dest_cidr: "fd71:3::/64" },
    ],
  });

export const onLan = (role: "entry" | "exit"): PlanService =>
  service(ON_LAN, role, { interface: { ipv4_cidr: "10.71.1.50/24" }, fully_transparent: true });

export const plan = (services: PlanService[], more: Partial<NetworkPlan> = {}): NetworkPlan => ({
  format: 1,
  peer_id: services[0]?.role === "exit" ? PEER_B : PEER_A,
  peers: [services[0]?.role === "exit" ? peer(PEER_A, "a", { addresses: ["10.71.2.1"] }) : peer(PEER_B, "b")],
  services,
  cluster_endpoints: [{ address: "10.71.2.2", port: 8080 }],
  agent_ports: [8080],
  ...more,
});

/** Describes a host that does not forward by itself and filters nothing. */
export function hostInfoFor(of: NetworkPlan, more: Partial<HostInfo> = {}): HostInfo {
  return {
    links: LINKS,
    allocations: allocate(NO_ALLOCATIONS, of),
    missingWireguard: undefined,
    lacksDhcpClient: false,
    leasedCidrs: new Map(),
    addressOwners: new Map(),
    exitReports: new Map(),
    routes: routesOf(more.links ?? LINKS),
    localNetworks: ["10.71.1.1/32", "10.71.2.1/32", "fd71:1::1/128", "fd71:2::1/128"],
    foreignRulePriorities: { 4: [0, 32_766], 6: [0, 32_766] },
    exitNetworks: [],
    hasWorkersInHostNamespace: false,
    pathMtus: new Map(),
    baseSysctl: () => "0",
    ...more,
  };
}

export function link(name: string, addresses: string[], more: Partial<HostLink> = {}): HostLink {
  return {
    name,
    kind: "",
    isUp: true,
    hasCarrier: true,
    isLoopback: false,
    mtu: 1500,
    mac: "02:00:00:00:00:01",
    qdisc: "noqueue",
    isOurs: false,
    alias: "",
    addresses: addresses.map((cidr) => ({ cidr, dadFailed: false, isAutomatic: false })),
    ...more,
  };
}

export const cidr = (text: string) => networkOf(text) ?? expect.fail(`${text} is not a network`);

export const route = (network: string, ...links: string[]): HostRoute => ({ network: cidr(network), links });

/** The routes that the kernel creates for these interfaces. */
export const routesOf = (links: readonly HostLink[]): HostRoute[] =>
  connectedNetworksOf(links.filter(({ isUp }) => isUp)).map(({ link: by, network }) => ({ network, links: [by.name] }));
