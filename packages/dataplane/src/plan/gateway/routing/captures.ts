import { contains, overlaps, PROTOCOLS } from "@arctic/core/match";
import {
  type Cidr,
  everything,
  formatAddress,
  formatCidr,
  type IpAddress,
  isInCidr,
  outermost,
  Prefixes,
  parseAddress,
  parseCidr,
  single,
} from "../../../base/addresses/cidr.ts";
import { forbiddenKindOf } from "../../../base/addresses/forbidden-addresses.ts";
import type { Tuple } from "../../../base/linux/netlink/conntrack.ts";
import type { NetworkPlan, PlanPeer } from "../../contract/plan.ts";
import type { RouteTable } from "../../contract/route-table.ts";
import { STUN_PORT, UPLINK_PROBE_PORT } from "../../desired/allocation.ts";
import type { HostConfig, HostInfo, HostRoute } from "../../desired/host-info.ts";
import { devicePortOf } from "../../desired/host-info.ts";
import { connectedNetworksOf } from "../../desired/host-links.ts";
import { leadsOutward, outwardLinks } from "../../desired/site.ts";
import { forwardsByItself } from "./forwarding.ts";

/**
 * Describes which of the host's packets must go into the veth and nowhere else. The inner namespace then routes or
 * refuses them. Both safeguards, the routing rules and the nftables table, are built from this description.
 */
export interface Captures {
  readonly routes: readonly CapturedRoute[];
  /** The networks of other sites. */
  readonly foreign: readonly Cidr[];
  /** The host's routes that lie inside a captured destination. They take precedence over shorter prefixes. */
  readonly hostRoutes: readonly RivalRoute[];
  /** Endpoints of the cluster that a captured destination contains. They keep their ordinary routes. */
  readonly exempt: readonly ExemptEndpoint[];
  /** The ports from which this host's agent and data plane send to peers. Another program may use the same number in the other protocol. */
  readonly ownPorts: readonly OwnPort[];
}

export interface OwnPort {
  readonly protocol: "tcp" | "udp";
  readonly port: number;
}

export interface CapturedRoute {
  /** Undefined for all sources. */
  readonly source: Cidr | undefined;
  /** Its prefix length is 0 for all destinations. */
  readonly destination: Cidr;
}

export interface RivalRoute extends HostRoute {
  /** A connected network also takes precedence over a service's route of the same length. */
  readonly isConnected: boolean;
}

export interface ExemptEndpoint {
  readonly family: 4 | 6;
  readonly address: string;
  readonly port: number;
  /** Set for a gateway's port for devices. The other endpoints are exempt in both TCP and UDP. */
  readonly protocol?: "udp";
  /** Whether only the host's own packets are exempt, because no handshake has verified the endpoint. */
  readonly isOwnOnly: boolean;
}

/** Computes the captures for a plan. Pure. */
export function capturesFrom(plan: NetworkPlan, table: RouteTable, hostInfo: HostInfo, config: HostConfig): Captures {
  const ofRules = (plan.access?.captured ?? []).flatMap(({ source_cidr = "", dest_cidr }) => {
    const destination = parseCidr(dest_cidr);
    return destination === undefined ? [] : { source: parseCidr(source_cidr), destination };
  });
  const foreign = ofRules.flatMap(({ source, destination }) => (source === undefined ? destination : []));
  const all = [
    ...table.unfilteredEntries.map(({ family, source, destination = everything(family) }) => ({
      source: source?.prefix === 0 ? undefined : source,
      destination,
    })),
    ...ofRules,
    ...guardedRoutes(table, foreign, hostInfo),
  ];
  const routes = [...new Map(all.map((route) => [routeKey(route), route])).values()];
  const destinations = new Prefixes(routes.map(({ destination }) => destination));
  const connected = new Set(connectedNetworksOf(hostInfo.links).map(({ network }) => formatCidr(network)));
  const devicePort = devicePortOf(table, config);
  return {
    routes,
    foreign,
    hostRoutes: hostInfo.routes
      .filter(({ network }) => network.prefix > 0 && destinations.longestAround(network) !== undefined)
      .map((route) => ({ ...route, isConnected: connected.has(formatCidr(route.network)) })),
    exempt: exemptEndpoints(plan, destinations, hostInfo),
    ownPorts: [
      ...portsOf("tcp", [...plan.agent_ports, config.pegasusPort]),
      ...portsOf("udp", [config.tunnelPort, ...(devicePort ? [devicePort] : []), STUN_PORT, UPLINK_PROBE_PORT]),
    ],
  };
}

const portsOf = (protocol: OwnPort["protocol"], ports: readonly number[]): OwnPort[] =>
  [...new Set(ports)].map((port) => ({ protocol, port }));

/**
 * Returns extra captures that keep traffic from the host's networks to other networks off the uplinks, whichever
 * addresses it uses. They cover packets that match no route: packets to a mapped network's other addresses, and packets
 * to a part of a network that the host routes through an uplink.
 */
function guardedRoutes(table: RouteTable, foreign: readonly Cidr[], host: HostInfo): CapturedRoute[] {
  const own = table.networks.map(({ real }) => real);
  const named = new Prefixes(foreign);
  const outward = outwardLinks(table, host);
  const routes = host.routes.filter(({ network, selectors }) => network.prefix > 1 && selectors === undefined);
  const connected = new Set(connectedNetworksOf(host.links).map(({ network }) => formatCidr(network)));
  // Ignore a wider route through an uplink: like the default route, it says nothing about these addresses.
  const leadsTo = (route: HostRoute, one: Cidr): boolean =>
    contains(route.network, one) &&
    (route.network.prefix === one.prefix || !leadsOutward(route, outward) || connected.has(formatCidr(route.network)));
  // A network is mapped because its addresses are also used elsewhere, possibly at this site. Capture them only if they
  // are unused here.
  const isUnused = (one: Cidr): boolean =>
    !own.some((real) => overlaps(real, one)) && !routes.some((route) => leadsTo(route, one));
  const unmapped = table.access?.unmapped?.flatMap((text) => parseCidr(text) ?? []) ?? [];
  const destinations = [
    ...unmapped.filter(isUnused),
    ...host.routes
      .filter((route) => leadsOutward(route, outward) && named.longestAround(route.network) !== undefined)
      .map(({ network }) => network),
  ];
  // One capture for the devices' range stands for those of thousands of devices.
  const range = parseCidr(table.access?.devices?.range ?? "");
  const fromOwn = (destinations.length === 0 ? [] : outermost([...own, ...(range ? [range] : [])])).flatMap((source) =>
    destinations.filter(({ family }) => family === source.family).map((destination) => ({ source, destination })),
  );
  // Also capture this site's own mapped addresses: a packet from another site keeps such a destination if conntrack
  // cannot track it.
  const ownMapped = table.mapped.filter(({ seen }) => !own.some((real) => overlaps(real, seen)));
  return [...fromOwn, ...ownMapped.map(({ seen }) => ({ source: undefined, destination: seen }))];
}

/**
 * Returns a test for whether the host's routing rules send a packet into the veth. It ignores routes that apply to only
 * some packets.
 */
export function captureTest(
  { routes, hostRoutes, exempt, ownPorts }: Captures,
  isLocal: (address: IpAddress) => boolean,
  capturesOwnTraffic: boolean,
): (packet: Tuple) => boolean {
  const destinations = new Prefixes(routes.map(({ destination }) => destination));
  const byDestination = Map.groupBy(routes, ({ destination }) => formatCidr(destination));
  const rivals = hostRoutes.filter(({ selectors }) => selectors === undefined);
  const longer = new Prefixes(rivals.map(({ network }) => network));
  const connected = new Prefixes(rivals.filter(({ isConnected }) => isConnected).map(({ network }) => network));
  return ({ source, destination, protocol, port, sourcePort }) => {
    const takes = (one: CapturedRoute): boolean => one.source === undefined || isInCidr(one.source, source);
    const length = destinations
      .around(destination)
      .find((one) => byDestination.get(formatCidr(one))?.some(takes))?.prefix;
    if (length === undefined || isLocal(destination) || forbiddenKindOf(destination) !== undefined) return false;
    const lengthIn = (networks: Prefixes): number => networks.longestAround(single(destination))?.prefix ?? -1;
    if (lengthIn(longer) > length || lengthIn(connected) === length) return false;
    const isOwn = isLocal(source);
    const isOwnPort = (one: OwnPort): boolean => one.port === sourcePort && PROTOCOLS[one.protocol] === protocol;
    if (isOwn && (length === 0 || !capturesOwnTraffic || ownPorts.some(isOwnPort))) return false;
    const address = formatAddress(destination);
    const hasProtocol = (one: ExemptEndpoint) => one.protocol === undefined || PROTOCOLS[one.protocol] === protocol;
    return !exempt.some(
      (one) => one.address === address && one.port === port && hasProtocol(one) && (isOwn || !one.isOwnOnly),
    );
  };
}

const routeKey = ({ source, destination }: CapturedRoute): string =>
  `${source && formatCidr(source)} ${formatCidr(destination)}`;

function exemptEndpoints(plan: NetworkPlan, destinations: Prefixes, hostInfo: HostInfo): ExemptEndpoint[] {
  const announced = plan.peers.flatMap((peer) => endpointsOf(peer, plan)).map((one) => ({ ...one, isOwnOnly: true }));
  const proven = plan.cluster_endpoints.map((endpoint) => ({ ...endpoint, isOwnOnly: false }));
  // A host that forwards only for Arctic has no other path for a visiting device, so the device's tunnel stays captured
  // there.
  const hasOwnPath = ({ address }: { readonly address: string }) =>
    forwardsByItself(address.includes(":") ? 6 : 4, hostInfo);
  const ofDevices = (plan.device_endpoints ?? []).filter(hasOwnPath).map((one) => ({
    ...one,
    protocol: "udp" as const,
    isOwnOnly: false,
  }));
  const captured = [...announced, ...proven, ...ofDevices].flatMap((endpoint): ExemptEndpoint[] => {
    const address = parseAddress(endpoint.address);
    if (address === undefined) return [];
    const around = destinations.longestAround(single(address));
    // The host's own packets never take a /0 route into the veth, so they need no exemption from it.
    if (around === undefined || (endpoint.isOwnOnly && around.prefix === 0)) return [];
    return [{ ...endpoint, family: address.family, address: formatAddress(address) }];
  });
  return [...new Map(captured.map((one) => [`${one.address} ${one.port} ${one.protocol}`, one])).values()];
}

/** Returns where a peer's agent and data plane listen. Another program may have the same port at another address. */
function endpointsOf(peer: PlanPeer, plan: NetworkPlan): NetworkPlan["cluster_endpoints"] {
  const atEachAddress = (ports: readonly (number | undefined)[]) =>
    peer.addresses.flatMap((address) => ports.flatMap((port) => (port === undefined ? [] : { address, port })));
  // If the plan does not say where the peer's agent listens, assume that it has the port of this host's agent.
  const ofAgent = peer.agent_endpoints ?? atEachAddress(plan.agent_ports);
  return [...ofAgent, ...atEachAddress([peer.pegasus?.port, peer.tunnel?.port])];
}
