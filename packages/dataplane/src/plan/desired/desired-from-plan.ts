import type { FaultCode } from "@arctic/core/faults";
import { without } from "@arctic/core/match";
import { type Cidr, formatCidr, parseAddress, parseCidr, single } from "../../base/addresses/cidr.ts";
import { FORBIDDEN_NETWORKS } from "../../base/addresses/forbidden-addresses.ts";
import { refusalOf } from "../contract/decide.ts";
import { hostFactsOf } from "../contract/host-facts.ts";
import { type ScopedFault, stopping } from "../contract/inspection.ts";
import { joinsNetworks, type Leg } from "../contract/legs.ts";
import { inBothForms, policyWithinSite, realRules, withHostRules, withMapped } from "../contract/mapped-addresses.ts";
import type { NetworkPlan } from "../contract/plan.ts";
import { atOtherSites, type RouteTable, routeTableOf } from "../contract/route-table.ts";
import type { Allocations } from "./allocation.ts";
import type { ServiceInterface } from "./desired.ts";
import {
  type DesiredKernel,
  type DesiredLimit,
  type DesiredObjects,
  type DesiredRoute,
  type DesiredRule,
  merged,
} from "./desired.ts";
import { notCarried, routeFaults, tcpFaults } from "./faults.ts";
import { disableIpv6Path, familiesOf, type HostConfig, type HostInfo, type NumberedService } from "./host-info.ts";
import { connectedNetworksOf } from "./host-links.ts";
import { interfacesFrom, usesDhcp } from "./macvlan.ts";
import { ENTRY_ROLE, EXIT_ROLE, PEER_MASK, peerMark, REFUSE_ROLE, serviceMark, TPROXY_MARK } from "./mark.ts";
import { type LegMarks, matchMaps } from "./matching.ts";
import { LAST_RESORT_METRIC, RULE_PRIORITY, TPROXY_TABLE, tunnelTable } from "./names.ts";
import type { AccessRuleset, DeviceMapping, Ruleset } from "./ruleset.ts";
import { siteOf } from "./site.ts";
import { type TunnelledPeer, tunnelledPeers, tunnelParts } from "./tunnel.ts";

/**
 * Computes the inner part of the kernel state for a plan. Pure. A requirement that cannot be met becomes a fault of the
 * service.
 */
export function desiredFromPlan(plan: NetworkPlan, hostInfo: HostInfo, config: HostConfig): DesiredKernel {
  const table = routeTableOf(plan, hostInfo.exitReports, !config.hasInnerNamespace);
  const site = siteOf(table, hostInfo, config);
  const numbered = numberServices(plan, hostInfo.allocations);
  const services = numbered.services;
  const tunnelled = tunnelledPeers(plan, table, hostInfo, config);
  const interfaces = interfacesFrom(services, hostInfo);
  const tunnel = tunnelParts(plan.peer_id, tunnelled.peers, hostInfo, config);
  // An exit's connections also need the route back to Pegasus.
  const tproxy = services.length > 0 ? tproxyParts(hostInfo, !config.hasInnerNamespace) : {};
  return {
    ...merged(tproxy, refusingParts(plan, hostInfo), tunnel, { limits: limitsFrom(services, tunnelled.peers) }),
    tunnel: tunnel.tunnel,
    interfaces,
    table,
    site,
    ruleset: rulesetFrom({ plan, table, site }, services, tunnelled.peers, interfaces.made, hostInfo, config),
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
): { services: NumberedService[]; faults: ScopedFault<FaultCode>[] } {
  const faults: ScopedFault<FaultCode>[] = [];
  const services = plan.services.flatMap((service): NumberedService[] => {
    const { service_id: serviceId } = service;
    const refusal = refusalOf(service);
    if (refusal !== undefined) faults.push(stopping("all", refusal, serviceId));
    const serviceIndex = allocations.services.taken[serviceId];
    const peerIndex = allocations.peers.taken[service.peer_id];
    const capturePort = allocations.capture_ports.taken[serviceId];
    if (serviceIndex === undefined || peerIndex === undefined) {
      faults.push(stopping("all", notCarried({ cause: "too_many_services" }), serviceId));
      return [];
    }
    const role = service.role === "entry" ? ENTRY_ROLE : EXIT_ROLE;
    const mark = serviceMark(serviceIndex, peerIndex, service.refuse === undefined ? role : role | REFUSE_ROLE);
    return [{ service, serviceIndex, peerIndex, mark, capturePort }];
  });
  return { services, faults };
}

/** Delivers marked packets to Pegasus through the loopback interface. The host's loopback may have IPv6 disabled. */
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

/**
 * Restricts packets with a peer's mark to that peer's routing table. The table ends in `unreachable`, so the packets go
 * nowhere without a tunnel.
 */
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
  { plan, table, site }: Pick<DesiredKernel, "table" | "site"> & { readonly plan: NetworkPlan },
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
  const legById = new Map(table.legs.map((leg) => [leg.serviceId, leg]));
  const byLeg = (own: readonly NumberedService[], marksOf: (one: NumberedService) => LegMarks) =>
    new Map(own.map((one) => [legById.get(one.service.service_id) as Leg, marksOf(one)]));
  const marksWhere = (isWanted: (leg: Leg) => boolean | undefined): number[] =>
    [...byLeg(services, (one) => one)].flatMap(([leg, { mark }]) => (isWanted(leg) ? mark : []));
  // Only a VXLAN device has queues for bandwidth limits.
  const plainMarks = Map.groupBy(
    marksWhere((leg) => joinsNetworks(leg) && leg.limitBps === 0),
    (mark) => mark & PEER_MASK,
  );
  const entryMaps = matchMaps(
    table.routes("entry"),
    byLeg(entries, ({ mark }) => ({ mark })),
  );
  return {
    countedMarks: services.filter(({ service }) => service.refuse === undefined).map(({ mark }) => mark),
    entryMaps: entryMaps.maps,
    sharedMarks: entryMaps.sharedMarks,
    exitMaps: matchMaps(table.routes("exit"), byLeg(carriedExits, exitMarks)).maps,
    serviceLinks: interfaces.map(({ numbered, link, capturePort }) => ({
      link,
      serviceIndex: numbered.serviceIndex,
      mark: numbered.mark,
      capturePort,
    })),
    tunnels: tunnelled.map(({ link, peerIndex, overlayAddress, vni, plain }) => ({
      link,
      peerIndex,
      overlayAddress,
      vni,
      plain,
      plainMarks: plainMarks.get(peerMark(peerIndex)) ?? [],
    })),
    tunnelFlows: [...liveEntries, ...carriedExits].flatMap(({ service, peerIndex, mark }) =>
      linksByPeer.has(service.peer_id) ? { peerIndex, mark } : [],
    ),
    marksWithoutTunnel: liveEntries.filter(({ service }) => !linksByPeer.has(service.peer_id)).map(({ mark }) => mark),
    limited: limitsFrom(services, tunnelled).map(({ mark, serviceIndex }) => ({ mark, serviceIndex })),
    exitFlows: carriedExits.map(({ mark }) => mark),
    masqueraded: carriedExits.filter(({ service }) => !service.fully_transparent).map(({ mark }) => mark),
    clusterEndpoints: plan.cluster_endpoints.flatMap(({ address, port }) => {
      const family = parseAddress(address)?.family;
      return family === undefined ? [] : [{ family, address, port }];
    }),
    connectedNetworks: networksByFamily(hostInfo),
    hostAddresses: withMapped(table, parsed(hostInfo.localNetworks)),
    forbidden: withMapped(table, FORBIDDEN_NETWORKS),
    siteNetworks: [
      ...connectedNetworksOf(hostInfo.links).map(({ network }) => network),
      ...table.networks.map(({ real }) => real),
    ],
    exitPolicy: withHostRules(table, inBothForms(table, config.exitPolicy), site),
    access:
      plan.access !== undefined || table.legs.some((leg) => joinsNetworks(leg) || leg.isLimited)
        ? accessOf(table, site, tunnelled)
        : undefined,
    ruleMarks: marksWhere(joinsNetworks),
    limitedServices: [...liveEntries, ...carriedExits].flatMap(({ service: { service_id, role, is_limited }, mark }) =>
      is_limited ? { serviceId: service_id, mark, role, matches: table.matchesFor(service_id) } : [],
    ),
    mapped: config.hasInnerNamespace ? table.mapped : [],
    mappingMarks: marksWhere((leg) => table.mappingLegs.has(leg)),
    deviceMapping: deviceMappingOf(table, site, config),
    denialLogGroup: config.denialLogGroup,
    capturePort: config.capturePort,
    packetLogGroup: config.packetLogGroup,
    tunnelInterface: config.tunnelInterface,
    isInHostNamespace: !config.hasInnerNamespace,
  };
}

function accessOf(
  table: RouteTable,
  { links, lans, port_forwards }: DesiredKernel["site"],
  tunnelled: readonly TunnelledPeer[],
): AccessRuleset {
  const addressesIn = (texts: readonly string[] = []) => texts.flatMap((text) => parseAddress(text) ?? []);
  const { isHostAddress } = hostFactsOf({ links });
  const twins = table.networks
    .flatMap((one) => addressesIn(one.twins))
    .flatMap((one) => (isHostAddress(one) ? [] : single(atOtherSites(table, one))));
  const isToInternet = table
    .routes("exit")
    .some(({ ports, destination }) => ports === "allowed" && destination?.prefix === 0);
  const named = table.networks.map(({ seen }) => seen);
  return {
    real: realRules(table),
    mapped: table.rules,
    ownClients: table.clients.own,
    peerClients: tunnelled.flatMap(
      ({ peerId, peerIndex }) => table.clients.byPeer.get(peerId)?.map((cidr) => ({ peerIndex, cidr })) ?? [],
    ),
    devices: table.devices,
    closed: [...twins, ...(isToInternet ? parsed(lans).flatMap((lan) => without(lan, named)) : [])],
    portForwards: isToInternet ? addressesIn(port_forwards).map(single) : [],
  };
}

function deviceMappingOf(
  table: RouteTable,
  site: DesiredKernel["site"],
  { exitPolicy }: HostConfig,
): DeviceMapping | undefined {
  const { mappedForDevices: networks } = table;
  if (networks.length === 0) return undefined;
  const masqueraded = withMapped(table, parsed(table.access?.devices?.masqueraded ?? []));
  return {
    networks,
    masqueraded,
    exitPolicy: withHostRules(table, policyWithinSite(table, exitPolicy), site),
  };
}

const parsed = (texts: readonly string[]): Cidr[] => texts.flatMap((text) => parseCidr(text) ?? []);

function networksByFamily({ links }: HostInfo): Ruleset["connectedNetworks"] {
  const networks = connectedNetworksOf(links).map(({ network }) => network);
  const of = (family: 4 | 6) => [...new Set(networks.filter((one) => one.family === family).map(formatCidr))];
  return { 4: of(4), 6: of(6) };
}

/** Each host limits only what it sends into the tunnel, so each direction is limited once. */
function limitsFrom(services: readonly NumberedService[], tunnelled: readonly TunnelledPeer[]): DesiredLimit[] {
  const linksByPeer = new Map(tunnelled.map((peer) => [peer.peerId, peer.link]));
  return services.flatMap(({ service, serviceIndex, mark }): DesiredLimit[] => {
    const link = linksByPeer.get(service.peer_id);
    if (service.bandwidth_limit_mbps === 0 || service.refuse !== undefined || link === undefined) return [];
    const bitsPerSecond = service.bandwidth_limit_mbps * 1_000_000;
    return [{ link, serviceIndex, mark, bitsPerSecond, owner: service.service_id }];
  });
}

function exitMarks({ service, peerIndex, mark }: NumberedService): LegMarks {
  // Allow any source with DHCP, because only the entry knows the leased address.
  const networks = usesDhcp(service)
    ? ["0.0.0.0/0"]
    : [service.interface?.ipv4_cidr, service.interface?.ipv6_cidr].filter((cidr) => cidr !== undefined);
  return { mark, peerIndex, interfaceNetworks: networks };
}
