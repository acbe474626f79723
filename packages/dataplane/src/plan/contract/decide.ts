import { type Fault, type FaultCode, fault, ownFaultText } from "@arctic/core/faults";
import { formatPorts, hasPorts, ICMPV6, isMatch, PROTOCOLS, type Traffic } from "@arctic/core/match";
import {
  type Cidr,
  formatAddress,
  formatCidr,
  type IpAddress,
  isInCidr,
  parseCidr,
  single,
} from "../../base/addresses/cidr.ts";
import { forbiddenKindOf } from "../../base/addresses/forbidden-addresses.ts";
import type { HostFacts } from "./host-facts.ts";
import { joinsNetworks, type Leg } from "./legs.ts";
import { policyWithinSite } from "./mapped-addresses.ts";
import type { RouteKind, RouteMatch } from "./match.ts";
import type { PlanRoute, PlanService } from "./plan.ts";
import { DNS_PORT, RESOLVER_ADDRESS } from "./resolver.ts";
import { type AllowedMatch, atOtherSites, atThisSite, type RouteTable } from "./route-table.ts";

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

export type Verdict = Carried | NotCarried;

/** The code and the facts say why Arctic does not carry the flow. */
interface NotCarried extends Fault {
  /** `refused`: Arctic blocks the flow. `ignored`: the host's own routes handle it. */
  readonly type: "refused" | "ignored";
  /** The fault's sentence, which tells the user what to do. */
  readonly reason: string;
  readonly leg?: Leg | undefined;
  /** True if a rule allows the flow between a device and that device's own site, or if the resolver answers it. */
  readonly isAllowed?: true;
}

/** A fault for which a flow is not carried. */
type Refusal = Fault<FaultCode>;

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
    return refused(fault("families_differ", { source: text(source), destination: text(destination) }));
  return flow.from === undefined ? atEntry(table, flow, host) : atExit(table, flow, flow.from, host);
}

function atEntry(table: RouteTable, flow: Flow, host: HostFacts): Verdict {
  const { source, destination } = flow;
  if (isForResolver(table, flow)) return ANSWERED_BY_RESOLVER;
  const seen = { ...flow, source: atOtherSites(table, source) };
  // As in a routing table, a connected network wins unless the route is more specific.
  const ownDevice = () => table.devices.find((one) => isInCidr(one, destination));
  const own =
    host.connected.longestAround(single(destination)) ?? (table.isDevice(destination) ? ownDevice() : undefined);
  // A device's traffic within this site also matches a route to the internet, but must stay here.
  const mayLeave = !(hasDevice(table, flow) && table.isOwn(atThisSite(table, destination)));
  const mayUseService = !isMappedForDevice(table, flow);
  // A rule for all networks also has this site's own mapped addresses, which are not on the internet.
  const isOwnMapped = table.mapped.some((network) => isInCidr(network.seen, destination));
  const isUsable = ({ ports, destinationLength = 0 }: RouteKind): boolean =>
    (ports === "all" ? mayUseService : mayLeave && !isOwnMapped) && (own?.prefix ?? -1) < destinationLength;
  const { routes, rules } = table.lookUp("entry", flow, isUsable);
  const [first, ...others] = routes;
  if (first === undefined) return withinSite(table, flow, host) ?? missAtEntry(table, flow, own, host);
  const leg = first.service;
  const refusal = refusalOf(leg) ?? (joinsNetworks(leg) ? faultAt(source, host) : beyondLimits(table, leg, flow));
  if (refusal !== undefined) return refused(refusal, leg);
  const alternatives = others.map(legOf).filter((other) => beyondLimits(table, other, flow) === undefined);
  return carried([leg, ...alternatives], first.route, table.mappingLegs.has(leg) ? seen : flow, rules);
}

/** Returns the fault if a service's routes or its interface take a flow that the service may not carry. */
export function beyondLimits(table: RouteTable, leg: Leg, flow: Traffic): Refusal | undefined {
  if (leg.isLimited !== true || table.carriesPort(leg, flow)) return undefined;
  const { source, destination, ports } = suggestedRule(flow);
  return fault("no_rule", { cause: "by_service", source, destination, ports, service: leg.name ?? leg.serviceId });
}

/** Whether a client of this site asks the resolver at its fixed address. */
function isForResolver(table: RouteTable, { source, destination, protocol, port }: Flow): boolean {
  const isDns = port === DNS_PORT && (protocol === PROTOCOLS.udp || protocol === PROTOCOLS.tcp);
  return isDns && table.hasResolver === true && text(destination) === RESOLVER_ADDRESS && table.isOwn(source);
}

/** The verdict for a flow between a device and its own site. `undefined` for any other flow. */
function withinSite(table: RouteTable, flow: Flow, host: HostFacts): Verdict | undefined {
  const { source, destination } = flow;
  if (!hasDevice(table, flow)) return undefined;
  const seen = { ...flow, source: atOtherSites(table, source), destination: atOtherSites(table, destination) };
  // Rules match the mapped addresses. The host's own networks match the real ones.
  const real = { ...flow, destination: atThisSite(table, destination) };
  const isHere = table.isOwn(real.destination) || host.isHostAddress(destination);
  if (!isHere && table.isCaptured(flow)) return undefined;
  if (!table.isOwn(source) || table.rulesFor(seen).length === 0) return refused(denialOf(seen));
  const policy = policyWithinSite(table, host.policy);
  const { sources } = policy;
  const hasInternet = table.access?.devices?.has_internet === true;
  const refusal =
    (sources.length > 0 && !sources.some((cidr) => isIn(cidr, source)) ? notAmongSources(source) : undefined) ??
    checkDestination(table, real, real, hasInternet && !table.isOwn(real.destination), { ...host, policy }) ??
    checkNetwork(table, real.destination, host) ??
    faultAt(source, host) ??
    (isHere || hasInternet ? undefined : fault("not_a_gateway", { destination: text(destination) }));
  return refusal === undefined ? ALLOWED_WITHIN_SITE : refused(refusal);
}

/** Whether a device connects to a mapped address of its own site. The inner namespace then translates the flow. */
export const isMappedForDevice = (table: RouteTable, { source, destination }: Traffic): boolean =>
  table.mappedForDevices.some(({ seen }) => isInCidr(seen, destination)) && table.isDevice(source);

const hasDevice = (table: RouteTable, { source, destination }: Flow): boolean =>
  table.isDevice(source) || table.isDevice(destination);

/**
 * Whether a device's traffic to this server is masqueraded behind the host's address. The server is within the device's
 * site, or is reached through that site's own uplink.
 */
export function isMasqueradedForDevices(table: RouteTable, server: IpAddress): boolean {
  const isNamed = table.access?.devices?.masqueraded.some((cidr) => isIn(cidr, server)) === true;
  return isNamed || !table.isOwn(server);
}

function denialOf(flow: Flow): Refusal {
  return fault("no_rule", { cause: "at_entry", ...suggestedRule(flow) });
}

function suggestedRule(flow: Flow): Record<"source" | "destination" | "ports" | "from" | "to", string> {
  const source = text(flow.source);
  const destination = text(flow.destination);
  const from = flow.deviceNames?.from ?? source;
  const to = flow.deviceNames?.to ?? destination;
  return { source, destination, ports: portsOf(flow), from, to };
}

const notAmongSources = (source: IpAddress): Refusal => fault("source_not_allowed", { source: text(source) });

function missAtEntry(table: RouteTable, flow: Flow, own: Cidr | undefined, host: HostFacts): Verdict {
  const destination = text(flow.destination);
  const kind = forbiddenKindOf(flow.destination);
  if (kind !== undefined) return ignored(fault("address_forbidden", { cause: "at_entry", destination, kind }));
  if (own !== undefined) return ignored(fault("destination_connected", { destination, cidr: formatCidr(own) }));
  const { unmapped = [] } = table.access ?? {};
  if (table.isCaptured(flow))
    return refused(faultAt(flow.source, host) ?? denialOf({ ...flow, source: atOtherSites(table, flow.source) }));
  if (table.isOwn(flow.source) && unmapped.some((cidr) => isIn(cidr, flow.destination)))
    return refused(fault("destination_unmapped", { destination }));
  const near = table.routes("entry").find(({ destination }) => !destination || isInCidr(destination, flow.destination));
  if (near === undefined) return ignored(fault("destination_unknown", { destination }));
  const source = text(atOtherSites(table, flow.source));
  const service = near.service.name ?? near.service.serviceId;
  return ignored(
    fault("source_not_routed", { source, destination, service, route: routeText(near.route, near.service) }),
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
    return refused(refusalOf(named) ?? faultAt(real.destination, host) ?? missAtExit(table, flow, key, named), named);
  }
  const refusal =
    refusalOf(leg) ??
    beyondLimits(table, leg, flow) ??
    checkSource(table, flow, leg, host) ??
    checkDestination(table, flow, real, joinsNetworks(leg), host) ??
    (joinsNetworks(leg) ? checkNetwork(table, real.destination, host) : undefined);
  return refusal === undefined ? carried([leg, ...others], routed[0]?.route, real, rules) : refused(refusal, leg);
}

function missAtExit(table: RouteTable, flow: Flow, via: string, named: Leg | undefined): Refusal {
  const source = text(flow.source);
  const destination = text(flow.destination);
  if (flow.from?.byInterface === true)
    return named?.interface === undefined
      ? fault("no_service_interface", { via })
      : fault("source_outside_interface", { via, source });
  if (table.matcher(via)(flow).length > 0)
    return fault("no_rule", { cause: "at_exit", source, destination, ports: portsOf(flow) });
  return fault("flow_not_routed", { via, source, destination });
}

/** Returns the fault for which the flow is refused, or undefined. The checks below follow the same convention. */
function checkSource(table: RouteTable, flow: Flow, leg: Leg, host: HostFacts): Refusal | undefined {
  const { source } = flow;
  const { sources } = host.policy;
  const kind = forbiddenKindOf(source);
  if (kind !== undefined) return fault("address_forbidden", { cause: "source", source: text(source), kind });
  if (host.isHostAddress(source)) return fault("source_is_host", { source: text(source) });
  if (sources.length > 0 && !sources.some((cidr) => isIn(cidr, source))) return notAmongSources(source);
  const isOfSite = table.isOwn(source);
  if (sources.length === 0 && leg.fullyTransparent && (isOfSite || host.isNeighbour(source)))
    return fault("source_is_local", { cause: "transparent", source: text(source) });
  if (isOfSite && table.isBetweenNetworks("entry", flow))
    return fault("source_is_local", { cause: "onward_by_rule", source: text(source) });
  return undefined;
}

function checkDestination(
  table: RouteTable,
  flow: Flow,
  real: Flow,
  isIntoNetwork: boolean,
  host: HostFacts,
): Refusal | undefined {
  const { destination } = flow;
  const { allow, allowHost, hostRules } = host.policy;
  const kind = forbiddenKindOf(destination) ?? forbiddenKindOf(real.destination);
  if (kind !== undefined)
    return fault("address_forbidden", { cause: "destination", destination: text(destination), kind });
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
    const cluster_port = host.clusterPorts?.includes(flow.port ?? 0) ? String(flow.port) : "";
    const seen = { ...flow, destination: atOtherSites(table, real.destination) };
    const isOpenedByRule =
      hostRules && !host.isBroadcast?.(real.destination) && table.hostRules?.some((rule) => isMatch(rule, seen));
    if (!isOpenedByRule && !(isIntoNetwork && host.portForwards.includes(text(destination))))
      return hostRules && table.rulesFor(seen).length > 0
        ? fault("gateway_not_named", suggestedRule(seen))
        : fault("destination_is_host", { destination: text(destination), cluster_port });
  } else if (isIntoNetwork && table.networks.some(({ twins }) => twins?.includes(text(real.destination))))
    return fault("destination_is_twin", { destination: text(destination) });
  const isAllowed = allow.length === 0 || allow.some((cidr) => isIn(cidr, destination));
  return isAllowed ? undefined : fault("destination_not_allowed", { destination: text(destination) });
}

const PROTOCOL_BY_NAME: Readonly<Record<string, number>> = { ...PROTOCOLS, "ipv6-icmp": PROTOCOLS.icmp };

/** Checks that the server is in a working network of this host or on the internet. Rules lead nowhere else. */
function checkNetwork(table: RouteTable, server: IpAddress, host: HostFacts): Refusal | undefined {
  if (table.isOwn(server)) return faultAt(server, host);
  const lan = host.lans.longestAround(single(server));
  return lan && fault("destination_in_lan", { destination: text(server), cidr: formatCidr(lan) });
}

/**
 * Returns the fault of the network that contains the address. Uses the reported sentence, because `ownFaultText` does
 * not check facts from another host.
 */
function faultAt(address: IpAddress, { refusals }: HostFacts): Refusal | undefined {
  const reported = refusals.find(({ cidr }) => isIn(cidr, address));
  return reported && { code: reported.code, facts: { detail: reported.reason } };
}

/** Returns the fault of a leg that the plan refuses. */
export function refusalOf(leg: Pick<Leg | PlanService, "refuse"> | undefined): Refusal | undefined {
  return leg?.refuse === undefined ? undefined : fault("service_refused", { refusal: leg.refuse });
}

function carried(
  legs: Carried["legs"],
  route: Carried["route"],
  next: Traffic,
  rules: readonly AllowedMatch[],
): Carried {
  const isProxied = next.protocol === PROTOCOLS.tcp && rules.every((rule) => rule.isProxied);
  return { type: "carried", legs, route, source: next.source, destination: next.destination, isProxied };
}

export function refused(found: Refusal, leg?: Leg): NotCarried {
  return { type: "refused", code: found.code, facts: found.facts, reason: ownFaultText(found), leg };
}

function ignored(found: Refusal): NotCarried {
  return { type: "ignored", code: found.code, facts: found.facts, reason: ownFaultText(found) };
}

const ALLOWED_WITHIN_SITE: NotCarried = { ...ignored(fault("allowed_within_site")), isAllowed: true };
const ANSWERED_BY_RESOLVER: NotCarried = { ...ignored(fault("answered_by_resolver")), isAllowed: true };

/** Formats a route, such as `10.1.0.0/16 → 10.2.0.0/16`. The rules choose the clients of a leg between networks. */
export function routeText({ source_cidr = "any", dest_cidr = "any" }: PlanRoute, leg: Leg): string {
  return joinsNetworks(leg) ? `to ${dest_cidr}` : `${source_cidr} → ${dest_cidr}`;
}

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
