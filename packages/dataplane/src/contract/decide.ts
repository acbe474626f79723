import { formatPorts, hasPorts, ICMPV6, PROTOCOLS, type Traffic } from "@arctic/core/match";
import {
  type Cidr,
  formatAddress,
  formatCidr,
  type IpAddress,
  isInCidr,
  parseCidr,
  single,
} from "../addresses/cidr.ts";
import { forbiddenKindOf } from "../addresses/forbidden-addresses.ts";
import type { HostFacts } from "./gateway-report.ts";
import { joinsNetworks, type Leg } from "./legs.ts";
import { policyWithinSite } from "./mapped-addresses.ts";
import type { RouteKind, RouteMatch } from "./match.ts";
import type { PlanRoute } from "./plan.ts";
import { atOtherSites, atThisSite, type RouteTable, type Rule } from "./route-table.ts";

/**
 * Decides what happens to a flow. Pegasus at both ends, `access check`, `trace` and the deletion of outdated flows all
 * use this decision.
 */

/**
 * A connection as this host receives it: with real addresses from its own site, or with mapped addresses from a peer.
 */
export interface Flow extends Traffic {
  /** Present at an exit. Each field narrows the legs that may take the flow. */
  readonly from?: { readonly peerId?: string; readonly serviceId?: string; readonly byInterface?: boolean };
  /**
   * The names of the devices at the flow's ends. A suggested rule uses the names, because an address can be reassigned
   * to another device.
   */
  readonly deviceNames?: { readonly from: string | undefined; readonly to: string | undefined };
}

export type Verdict =
  | Carried
  /**
   * `refused`: Arctic blocks the flow. `ignored`: the host's own routes handle it. `reason` tells the user what to do.
   */
  | {
      readonly type: "refused" | "ignored";
      readonly reason: string;
      readonly leg?: Leg | undefined;
      /** True if a rule allows the flow between a device and that device's own site. */
      readonly isAllowed?: true;
    };

export interface Carried {
  readonly type: "carried";
  /** The leg to use comes first. The others lead to the same networks. */
  readonly legs: readonly [Leg, ...Leg[]];
  /** Undefined for a flow through a service's own interface. */
  readonly route: PlanRoute | undefined;
  /** The addresses with which the flow is forwarded. */
  readonly source: IpAddress;
  readonly destination: IpAddress;
  /** Whether Pegasus carries the flow. TCP with signed segments bypasses Pegasus even if this is true. */
  readonly isProxied: boolean;
}

/** Returns the verdict for a flow at its entry or, if `flow.from` is set, at its exit. Pure. */
export function decide(table: RouteTable, flow: Flow, host: HostFacts): Verdict {
  const { source, destination } = flow;
  if (source.family !== destination.family)
    return refused(`${text(source)} and ${text(destination)} belong to two families: give a source of the same family`);
  return flow.from === undefined ? atEntry(table, flow, host) : atExit(table, flow, flow.from, host);
}

function atEntry(table: RouteTable, flow: Flow, host: HostFacts): Verdict {
  const { source, destination } = flow;
  const seen = { ...flow, source: atOtherSites(table, source) };
  // As in a routing table, a connected network wins unless the route is more specific.
  const own =
    host.connected.longestAround(single(destination)) ?? table.devices.find((one) => isInCidr(one, destination));
  // A device's traffic within this site also matches a route to the internet, but must stay here.
  const mayLeave = !(hasDevice(table, flow) && isOwn(table, atThisSite(table, destination)));
  const mayUseService = !isMappedForDevice(table, flow);
  const isUsable = ({ ports, destinationLength = 0 }: RouteKind): boolean =>
    (ports === "all" ? mayUseService : mayLeave) && (own?.prefix ?? -1) < destinationLength;
  const { routes, rules } = table.lookUp("entry", flow, isUsable);
  const [first, ...others] = routes;
  if (first === undefined) return withinSite(table, flow, host) ?? missAtEntry(table, flow, own, host);
  const leg = first.service;
  const reason = leg.refuse ?? (joinsNetworks(leg) ? faultAt(source, host) : undefined);
  if (reason !== undefined) return refused(reason, leg);
  return carried([leg, ...others.map(legOf)], first.route, table.mappingLegs.has(leg) ? seen : flow, rules);
}

/** The verdict for a flow between a device and its own site. `undefined` for any other flow. */
function withinSite(table: RouteTable, flow: Flow, host: HostFacts): Verdict | undefined {
  const { source, destination } = flow;
  if (!hasDevice(table, flow)) return undefined;
  const seen = { ...flow, source: atOtherSites(table, source), destination: atOtherSites(table, destination) };
  // Rules match the mapped addresses. The host's own networks match the real ones.
  const real = { ...flow, destination: atThisSite(table, destination) };
  const isHere = isOwn(table, real.destination) || host.isHostAddress(destination);
  if (!isHere && isCaptured(table, flow)) return undefined;
  if (!isOwn(table, source) || table.rulesFor(seen).length === 0) return refused(denialOf(seen));
  const policy = policyWithinSite(table, host.policy);
  const { sources } = policy;
  const hasInternet = table.access?.devices?.has_internet === true;
  const reason =
    (sources.length > 0 && !sources.some((cidr) => isIn(cidr, source)) ? notAmongSources(source) : undefined) ??
    checkDestination(table, real, real, hasInternet && !isOwn(table, real.destination), { ...host, policy }) ??
    checkNetwork(table, real.destination, host) ??
    faultAt(source, host) ??
    (isHere || hasInternet ? undefined : `this host is no gateway for ${text(destination)}`);
  return reason === undefined
    ? { type: "ignored", reason: "a rule allows it within this site", isAllowed: true }
    : refused(reason);
}

export const isDevice = ({ devices }: RouteTable, address: IpAddress): boolean =>
  devices.some((one) => isInCidr(one, address));

/** Whether a device connects to a mapped address of its own site. The inner namespace then translates the flow. */
export const isMappedForDevice = (table: RouteTable, { source, destination }: Traffic): boolean =>
  table.mappedForDevices.some(({ seen }) => isInCidr(seen, destination)) && isDevice(table, source);

const hasDevice = (table: RouteTable, { source, destination }: Flow): boolean =>
  isDevice(table, source) || isDevice(table, destination);

/** Whether a real address belongs to one of this host's networks or devices. */
const isOwn = ({ networks }: RouteTable, address: IpAddress): boolean =>
  networks.some(({ real }) => isInCidr(real, address));

/**
 * Whether a device's traffic to this server is masqueraded behind the host's address. The server is within the device's
 * site, or is reached through that site's own uplink.
 */
export function isMasqueradedForDevices(table: RouteTable, server: IpAddress): boolean {
  const isNamed = table.access?.devices?.masqueraded.some((cidr) => isIn(cidr, server)) === true;
  return isNamed || !isOwn(table, server);
}

const isCaptured = ({ access }: RouteTable, { source, destination }: Flow): boolean =>
  access?.captured.some((one) => isIn(one.dest_cidr, destination) && isIn(one.source_cidr, source)) === true;

function denialOf(flow: Flow): string {
  const from = text(flow.source);
  const to = text(flow.destination);
  const ports = portsOf(flow);
  const sides = `--from ${flow.deviceNames?.from ?? from} --to ${flow.deviceNames?.to ?? to}`;
  return `no access rule lets ${from} reach ${ports} of ${to} from this host: arctic access allow ${sides} --ports ${ports}`;
}

const notAmongSources = (source: IpAddress): string => `this host's exit_sources does not name ${text(source)}`;

function missAtEntry(table: RouteTable, flow: Flow, own: Cidr | undefined, host: HostFacts): Verdict {
  const from = text(atOtherSites(table, flow.source));
  const to = text(flow.destination);
  const ignored = (reason: string): Verdict => ({ type: "ignored", reason });
  const kind = forbiddenKindOf(flow.destination);
  if (kind !== undefined) return ignored(`${to} is ${kind}, and no service carries such traffic`);
  if (own !== undefined)
    return ignored(
      `this host is in the network ${formatCidr(own)} itself, so it sends packets for ${to} there directly: no service is needed, or the route must be more specific`,
    );
  const { unmapped = [] } = table.access ?? {};
  if (isCaptured(table, flow))
    return refused(faultAt(flow.source, host) ?? denialOf({ ...flow, source: atOtherSites(table, flow.source) }));
  if (isOwn(table, flow.source) && unmapped.some((cidr) => isIn(cidr, flow.destination)))
    return refused(`${to} is valid only at its own site: use its mapped address, see arctic networks list`);
  const near = table.routes("entry").find(({ route }) => isIn(route.dest_cidr, flow.destination));
  if (near === undefined)
    return ignored(`no network or service leads to ${to}: name its LAN with arctic networks add CIDR --peer PEER`);
  const { name } = near.service;
  return ignored(
    `${name} leads to ${to}, but its route ${routeText(near.route)} does not cover the client ${from}: arctic routes add --service ${name} --source-cidr NETWORK --dest-cidr NETWORK`,
  );
}

function atExit(table: RouteTable, flow: Flow, from: NonNullable<Flow["from"]>, host: HostFacts): Verdict {
  const key = from.serviceId ?? from.peerId ?? "exit";
  const { routes, rules } = table.lookUp(key, flow);
  const real = { ...flow, destination: atThisSite(table, flow.destination) };
  const routed = from.byInterface ? [] : routes;
  const isOnInterface = ({ interface: own }: Leg): boolean =>
    own !== undefined && (own.networks.length === 0 || own.networks.some((cidr) => isIn(cidr, flow.source)));
  const mayUseInterface = routed.length === 0 && from.byInterface !== false;
  const [leg, ...others] = mayUseInterface ? table.legsBy(key).filter(isOnInterface) : routed.map(legOf);
  if (leg === undefined) {
    const [named] = from.serviceId === undefined ? [] : table.legsBy(key);
    const fault = faultAt(real.destination, host);
    return refused(named?.refuse ?? fault ?? missAtExit(table, flow, key, named), named);
  }
  const reason =
    leg.refuse ??
    checkSource(table, flow, leg, host) ??
    checkDestination(table, flow, real, joinsNetworks(leg), host) ??
    (joinsNetworks(leg) ? checkNetwork(table, real.destination, host) : undefined);
  return reason === undefined ? carried([leg, ...others], routed[0]?.route, real, rules) : refused(reason, leg);
}

function missAtExit(table: RouteTable, flow: Flow, key: string, named: Leg | undefined): string {
  const from = text(flow.source);
  const to = text(flow.destination);
  if (flow.from?.byInterface === true)
    return named?.interface === undefined
      ? `${key} has no interface of its own`
      : `${from} is in no network of the interface of ${key}`;
  if (table.matcher(key)(flow).length > 0) return `no access rule lets ${from} reach ${portsOf(flow)} of ${to}`;
  return `no route of ${key} leads from ${from} to ${to}`;
}

/** Returns the reason to refuse the flow, or undefined. The checks below follow the same convention. */
function checkSource(table: RouteTable, flow: Flow, leg: Leg, host: HostFacts): string | undefined {
  const { source } = flow;
  const { sources } = host.policy;
  const kind = forbiddenKindOf(source) ?? (host.isHostAddress(source) ? "this host itself" : undefined);
  if (kind !== undefined) return `the source ${text(source)} is ${kind}`;
  if (sources.length > 0 && !sources.some((cidr) => isIn(cidr, source))) return notAmongSources(source);
  const isOfSite = isOwn(table, source);
  if (sources.length === 0 && leg.fullyTransparent && (isOfSite || host.isNeighbour(source)))
    return `${text(source)} lies in a network of this host, and exit_sources does not name it`;
  if (isOfSite && table.isBetweenNetworks("entry", flow))
    return `${text(source)} lies in a network of this host, whose rules do not apply to traffic from other sites`;
  return undefined;
}

function checkDestination(
  table: RouteTable,
  flow: Flow,
  real: Flow,
  isIntoNetwork: boolean,
  host: HostFacts,
): string | undefined {
  const { destination } = flow;
  const { allow, allowHost } = host.policy;
  const kind = forbiddenKindOf(destination) ?? forbiddenKindOf(real.destination);
  if (kind !== undefined) return `the destination ${text(destination)} is ${kind}`;
  if (host.isHostAddress(real.destination)) {
    const protocol = flow.protocol === ICMPV6 ? PROTOCOLS.icmp : flow.protocol;
    const forms = [real.destination, atOtherSites(table, real.destination)];
    const isOpen = allowHost.some(
      (one) =>
        forms.some((address) => isIn(one.cidr, address)) &&
        (one.protocol === undefined || PROTOCOL_BY_NAME[one.protocol] === protocol) &&
        (one.port === undefined || one.port === flow.port),
    );
    if (isOpen) return undefined;
    const cluster = host.clusterPorts?.includes(flow.port ?? 0) ? `, port ${flow.port} the cluster's own` : "";
    if (!isIntoNetwork || !host.portForwards.includes(text(destination)))
      return `the destination ${text(destination)} is this host itself${cluster}: exit_allow_host there opens it`;
  } else if (isIntoNetwork && table.networks.some(({ twins }) => twins?.includes(text(real.destination))))
    return `${text(destination)} is another gateway of this network, which decides about its own addresses`;
  const isAllowed = allow.length === 0 || allow.some((cidr) => isIn(cidr, destination));
  return isAllowed ? undefined : `this host's exit_allow does not name ${text(destination)}`;
}

const PROTOCOL_BY_NAME: Readonly<Record<string, number>> = { ...PROTOCOLS, "ipv6-icmp": PROTOCOLS.icmp };

/** Checks that the server is in a working network of this host or on the internet. Rules lead nowhere else. */
function checkNetwork(table: RouteTable, server: IpAddress, host: HostFacts): string | undefined {
  if (isOwn(table, server)) return faultAt(server, host);
  const lan = host.lans.longestAround(single(server));
  return lan && `${text(server)} is in the exit's LAN ${formatCidr(lan)}, not on the internet: name it as a network`;
}

const faultAt = (address: IpAddress, { refusals }: HostFacts): string | undefined =>
  refusals.find(({ cidr }) => isIn(cidr, address))?.reason;

function carried(legs: Carried["legs"], route: Carried["route"], next: Traffic, rules: readonly Rule[]): Carried {
  const isProxied = next.protocol === PROTOCOLS.tcp && rules.every((rule) => rule.isProxied);
  return { type: "carried", legs, route, source: next.source, destination: next.destination, isProxied };
}

const refused = (reason: string, leg?: Leg): Verdict => ({ type: "refused", reason, leg });

/** Formats a route, such as `10.1.0.0/16 → 10.2.0.0/16`. */
export const routeText = ({ source_cidr, dest_cidr }: PlanRoute): string =>
  `${source_cidr ?? "any"} → ${dest_cidr ?? "any"}`;

function portsOf({ protocol, port }: Traffic): string {
  const one = hasPorts(protocol) ? port : undefined;
  return formatPorts({ protocol, first: one ?? 0, last: one ?? 65_535 });
}

/** A missing CIDR covers every address; a malformed one covers none. */
function isIn(cidr: string | undefined, address: IpAddress): boolean {
  const parsed = parseCidr(cidr ?? "");
  return parsed === undefined ? cidr === undefined : isInCidr(parsed, address);
}

const legOf = ({ service }: RouteMatch<Leg>): Leg => service;
const text = formatAddress;
