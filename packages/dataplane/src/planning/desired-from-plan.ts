import { formatCidr, parseAddress } from "../addresses/cidr.ts";
import { matchesOf } from "../contract/access.ts";
import { exitStateOf } from "../contract/exit-report.ts";
import type { NetworkPlan } from "../contract/plan.ts";
import type { Allocations } from "./allocation.ts";
import type { ServiceInterface } from "./desired.ts";
import {
  type DesiredKernel,
  type DesiredLimit,
  type DesiredObjects,
  type DesiredRoute,
  type DesiredRule,
  merged,
  type ServiceFault,
} from "./desired.ts";
import { routeFaults, tcpFaults } from "./faults.ts";
import { disableIpv6Path, familiesOf, type HostConfig, type HostInfo, type NumberedService } from "./host-info.ts";
import { connectedNetworksOf } from "./host-links.ts";
import { interfacesFrom, usesDhcp } from "./macvlan.ts";
import { ENTRY_ROLE, EXIT_ROLE, PEER_MASK, peerMark, REFUSE_ROLE, serviceMark, TPROXY_MARK } from "./mark.ts";
import { type MarkedService, matchMaps } from "./matching.ts";
import { LAST_RESORT_METRIC, RULE_PRIORITY, TPROXY_TABLE, tunnelTable, vxlanName } from "./names.ts";
import type { Ruleset } from "./ruleset.ts";
import { type TunnelledPeer, tunnelledPeers, tunnelParts } from "./tunnel.ts";

/** Computes the inner part of the kernel state for a plan. Pure. An impossible requirement becomes a fault of the service. */
export function desiredFromPlan(plan: NetworkPlan, hostInfo: HostInfo, config: HostConfig): DesiredKernel {
  const numbered = numberServices(plan, hostInfo.allocations);
  const services = numbered.services;
  const tunnelled = tunnelledPeers(plan, hostInfo, config);
  const interfaces = interfacesFrom(services, hostInfo);
  const tunnel = tunnelParts(plan.peer_id, tunnelled.peers, hostInfo, config);
  // An exit's connections also need the route back to Pegasus.
  const tproxy = services.length > 0 ? tproxyParts(hostInfo, config.isInPlace) : {};
  return {
    ...merged(tproxy, refusingParts(plan, hostInfo), tunnel, { limits: limitsFrom(services, tunnelled.peers) }),
    tunnel: tunnel.tunnel,
    interfaces,
    ruleset: rulesetFrom(plan, services, tunnelled.peers, interfaces.made, hostInfo, config),
    markByService: new Map(services.map(({ service, mark }) => [service.service_id, mark])),
    faults: [
      ...numbered.faults,
      ...tunnelled.faults,
      ...interfaces.faults,
      ...tcpFaults(plan),
      ...routeFaults(plan, hostInfo),
    ],
  };
}

function numberServices(
  plan: NetworkPlan,
  allocations: Allocations,
): { services: NumberedService[]; faults: ServiceFault[] } {
  const faults: ServiceFault[] = [];
  const services = plan.services.flatMap((service): NumberedService[] => {
    const { service_id: serviceId } = service;
    if (service.refuse !== undefined) faults.push({ serviceId, part: "all", reason: service.refuse });
    const serviceIndex = allocations.services.taken[serviceId];
    const peerIndex = allocations.peers.taken[service.peer_id];
    const capturePort = allocations.capture_ports.taken[serviceId];
    if (serviceIndex === undefined || peerIndex === undefined) {
      faults.push({
        serviceId,
        part: "all",
        reason: "this host has the maximum number of services or peers: delete some",
      });
      return [];
    }
    const role = service.role === "entry" ? ENTRY_ROLE : EXIT_ROLE;
    const mark = serviceMark(serviceIndex, peerIndex, service.refuse === undefined ? role : role | REFUSE_ROLE);
    return [{ service, serviceIndex, peerIndex, mark, capturePort }];
  });
  return { services, faults };
}

/** Delivers marked packets to Pegasus, through the loopback link. The host's may have IPv6 switched off. */
export function tproxyParts(hostInfo: HostInfo, isOnHost: boolean): Partial<DesiredObjects> {
  const families =
    isOnHost && hostInfo.baseSysctl(disableIpv6Path("lo")) !== "0" ? ([4] as const) : familiesOf(hostInfo);
  return {
    routes: families.map((family) => ({
      family,
      table: TPROXY_TABLE,
      type: "local",
      destination: "default",
      link: "lo",
      owner: "host",
    })),
    rules: families.map((family) => ({
      family,
      priority: RULE_PRIORITY.tproxy,
      action: `lookup ${TPROXY_TABLE}`,
      mark: TPROXY_MARK,
      mask: 0xf,
      owner: "host",
    })),
  };
}

/** Packets with a peer's mark use only that peer's routing table. It ends in `unreachable`, so they go nowhere without a tunnel. */
function refusingParts(plan: NetworkPlan, hostInfo: HostInfo): { routes: DesiredRoute[]; rules: DesiredRule[] } {
  const peerIds = [...new Set(plan.services.map((service) => service.peer_id))].sort();
  const routes: DesiredRoute[] = [];
  const rules: DesiredRule[] = [];
  for (const peerId of peerIds) {
    const index = hostInfo.allocations.peers.taken[peerId];
    if (index === undefined) continue;
    for (const family of familiesOf(hostInfo)) {
      const table = tunnelTable(index);
      routes.push({
        family,
        table,
        type: "unreachable",
        destination: "default",
        metric: LAST_RESORT_METRIC,
        owner: peerId,
      });
      rules.push({
        family,
        priority: RULE_PRIORITY.tunnel,
        action: `lookup ${table}`,
        mark: peerMark(index),
        mask: PEER_MASK,
        owner: peerId,
      });
    }
  }
  return { routes, rules };
}

function rulesetFrom(
  plan: NetworkPlan,
  services: readonly NumberedService[],
  tunnelled: readonly TunnelledPeer[],
  interfaces: readonly ServiceInterface[],
  hostInfo: HostInfo,
  config: HostConfig,
): Ruleset {
  const linksByPeer = new Map(tunnelled.map((peer) => [peer.peerId, peer.link]));
  const entries = services.filter(({ service }) => service.role === "entry");
  const exits = services.filter(({ service }) => service.role === "exit" && service.refuse === undefined);
  const carriedExits = exits.filter(({ service }) => linksByPeer.has(service.peer_id));
  const liveEntries = entries.filter(({ service }) => service.refuse === undefined);
  const entryMaps = matchMaps(entries.map((entry) => markedEntry(entry, hostInfo)));
  const filtered = services.filter(({ service }) => service.is_filtered === true);
  return {
    countedMarks: services.filter(({ service }) => service.refuse === undefined).map(({ mark }) => mark),
    entryMaps: entryMaps.maps,
    sharedMarks: entryMaps.sharedMarks,
    exitMaps: matchMaps(carriedExits.map(markedExit)).maps,
    serviceLinks: interfaces.map(({ numbered, link, capturePort }) => ({
      link,
      serviceIndex: numbered.serviceIndex,
      mark: numbered.mark,
      capturePort,
    })),
    tunnels: tunnelled.map(({ link, peerIndex, overlayAddress, vni }) => ({ link, peerIndex, overlayAddress, vni })),
    tunnelFlows: [...liveEntries, ...carriedExits].flatMap(({ service, mark }) => {
      const link = linksByPeer.get(service.peer_id);
      return link === undefined ? [] : [{ link, mark }];
    }),
    marksWithoutTunnel: liveEntries.filter(({ service }) => !linksByPeer.has(service.peer_id)).map(({ mark }) => mark),
    limited: limitsFrom(services, tunnelled).map(({ mark, serviceIndex }) => ({ mark, serviceIndex })),
    exitFlows: carriedExits.map(({ mark }) => mark),
    masqueraded: carriedExits.filter(({ service }) => !service.fully_transparent).map(({ mark }) => mark),
    clusterEndpoints: plan.cluster_endpoints.flatMap(({ address, port }) => {
      const parsed = parseAddress(address);
      return parsed === undefined ? [] : [{ family: parsed.family, address, port }];
    }),
    connectedNetworks: networksByFamily(hostInfo),
    hostAddresses: hostInfo.localNetworks,
    exitPolicy: config.exitPolicy,
    access:
      plan.access === undefined && filtered.length === 0
        ? undefined
        : { matches: matchesOf(plan.access), marks: filtered.map(({ mark }) => mark) },
    denialLogGroup: config.denialLogGroup,
    capturePort: config.capturePort,
    packetLogGroup: config.packetLogGroup,
    tunnelInterface: config.tunnelInterface,
    hidesHop: !config.isInPlace && config.cannotRewritePorts !== true,
  };
}

function networksByFamily({ links }: HostInfo): Ruleset["connectedNetworks"] {
  const networks = connectedNetworksOf(links).map(({ network }) => network);
  const of = (family: 4 | 6) => [...new Set(networks.filter((one) => one.family === family).map(formatCidr))];
  return { 4: of(4), 6: of(6) };
}

/** Each host limits what it sends into the tunnel. So each direction is limited once. */
function limitsFrom(services: readonly NumberedService[], tunnelled: readonly TunnelledPeer[]): DesiredLimit[] {
  const linksByPeer = new Map(tunnelled.map((peer) => [peer.peerId, peer.link]));
  return services.flatMap(({ service, serviceIndex, mark }): DesiredLimit[] => {
    const link = linksByPeer.get(service.peer_id);
    if (service.bandwidth_limit_mbps === 0 || service.refuse !== undefined || link === undefined) return [];
    const bitsPerSecond = service.bandwidth_limit_mbps * 1_000_000;
    return [{ link, serviceIndex, mark, bitsPerSecond, owner: service.service_id }];
  });
}

function markedEntry({ service, mark }: NumberedService, { exitReports }: HostInfo): MarkedService {
  const isFiltered = service.is_filtered === true;
  return {
    serviceId: service.service_id,
    routes: service.routes,
    isFiltered,
    mark,
    ...exitStateOf(service, exitReports),
  };
}

function markedExit({ service, mark }: NumberedService): MarkedService {
  // Only the entry knows the address from DHCP.
  const networks = usesDhcp(service)
    ? ["0.0.0.0/0"]
    : [service.interface?.ipv4_cidr, service.interface?.ipv6_cidr].filter((cidr) => cidr !== undefined);
  return {
    serviceId: service.service_id,
    routes: service.routes,
    isFiltered: service.is_filtered === true,
    mark,
    link: vxlanName(service.peer_id),
    interfaceNetworks: networks,
  };
}
