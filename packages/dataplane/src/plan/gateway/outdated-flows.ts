import { PROTOCOLS } from "@arctic/core/match";
import { formatAddress, type IpAddress, isInCidr, Prefixes, parseCidr, single } from "../../base/addresses/cidr.ts";
import type { TrackedFlow, Tuple } from "../../base/linux/netlink/conntrack.ts";
import { type Carried, decide, isMappedForDevice, isMasqueradedForDevices } from "../contract/decide.ts";
import type { HostFacts } from "../contract/host-facts.ts";
import { joinsNetworks, type Leg } from "../contract/legs.ts";
import { DNS_PORT, RESOLVER_ADDRESS, RESOLVER_PORT, RESTRICTED_PORT } from "../contract/resolver.ts";
import { atOtherSites, atThisSite, type RouteTable } from "../contract/route-table.ts";
import type { HostRoute } from "../desired/host-info.ts";
import { ENTRY_ROLE, EXIT_ROLE, LABEL, MAPPED_DEVICE_MARK, VETH_ZONE } from "../desired/mark.ts";
import { type Captures, captureTest } from "./routing/captures.ts";
import type { ResolverAddresses } from "./routing/resolver-addresses.ts";

/**
 * Finds outdated conntrack entries. Connection tracking keeps the NAT and the path that a flow's first packet got, and
 * an entry is outdated if a first packet would now be treated differently. Each entry is compared with the current
 * verdict, not with an earlier plan, so a crash loses no information.
 */

export interface FlowContext {
  readonly table: RouteTable;
  readonly host: HostFacts;
  readonly captures: Captures;
  readonly markByService: ReadonlyMap<string, number>;
  /** The networks of the host's local table. */
  readonly localNetworks: readonly string[];
  readonly hostRoutes: readonly HostRoute[];
  readonly capturesOwnTraffic: boolean;
  readonly resolver?: ResolverAddresses | undefined;
  /**
   * Whether the host has the table whose rules stop outdated flows. A host that carries no traffic lacks this table.
   */
  readonly hasGuard: boolean;
}

export type FlowTest = (entry: TrackedFlow) => boolean;

/**
 * Returns a test for each namespace. `combined` is for the host's namespace if the inner part also runs there. Pure.
 */
export function outdatedFlows(context: FlowContext): Readonly<Record<"inner" | "host" | "combined", FlowTest>> {
  const legByMark = new Map(context.table.legs.map((leg) => [context.markByService.get(leg.serviceId), leg]));
  const host = outdatedOnHost(context);
  return {
    host,
    inner: (entry) => {
      if (entry.mark === MAPPED_DEVICE_MARK) return !isCurrentForDevice(entry, context);
      const leg = legByMark.get(entry.mark);
      return leg === undefined ? (entry.mark & (ENTRY_ROLE | EXIT_ROLE)) !== 0 : !isCurrent(entry, leg, context, true);
    },
    combined: (entry) => {
      const leg = legByMark.get(entry.mark);
      if (leg === undefined) return host(entry);
      const isOlder = leg.role === "entry" && !entry.hasLabel(LABEL.captured) && !entry.hasLabel(LABEL.ofInterface);
      return isOlder || !isCurrent(entry, leg, context, false);
    },
  };
}

/** Whether the inner namespace would forward a device's request into a mapped network. */
function isLedIntoMapped(request: Tuple, { table, host }: FlowContext): boolean {
  if (!isMappedForDevice(table, request)) return false;
  const verdict = decide(table, request, host);
  return verdict.type === "ignored" && verdict.isAllowed === true;
}

/**
 * Checks only the translation of a device's flow, because the rules see every packet of the flow anyway. The server may
 * have started the flow.
 */
function isCurrentForDevice({ original, reply }: TrackedFlow, { table }: FlowContext): boolean {
  const translates = (sent: Tuple, answered: Tuple): boolean =>
    isMappedForDevice(table, sent) && isSame(atThisSite(table, sent.destination), answered.source);
  return translates(original, reply) || translates(reply, original);
}

/**
 * Whether an entry still matches its verdict. Either direction may be the client's, because a server may have created
 * the entry with a reply from another port.
 */
function isCurrent(entry: TrackedFlow, leg: Leg, context: FlowContext, isOnlyNat: boolean): boolean {
  const { table, host } = context;
  const { original, reply, zone } = entry;
  if (leg.role === "entry" && leg.interface !== undefined) return true;
  if (zone !== 0 && table.isBetweenNetworks(leg.peerId, original)) return false;
  const carries = (sent: Tuple, answered: Tuple): boolean => {
    const from = leg.role === "exit" ? { from: { peerId: leg.peerId } } : {};
    const verdict = byInterface(sent, leg, context) ?? decide(table, { ...sent, ...from }, host);
    if (verdict.type !== "carried" || !verdict.legs.includes(leg)) return false;
    const isMapped = isSame(answered.source, verdict.destination) && isSame(answered.destination, verdict.source);
    if (isOnlyNat && !isMapped) return false;
    if (leg.role === "exit" && sent === original && entry.hasLabel(LABEL.masqueraded) === leg.fullyTransparent)
      return false;
    // Only its entry keeps a diverted connection's replies away from the proxy. They follow the client's next packet.
    if (leg.role === "exit" && verdict.isProxied) return true;
    // Move this site's packets off an unusable peer if another peer leads to the same network.
    const onward = leg.role === "entry" ? verdict : decide(table, answered, host);
    if (onward.type !== "carried" || onward.legs[0].isOut === true) return true;
    return !onward.legs.some(({ peerId, isOut }) => peerId === leg.peerId && isOut === true);
  };
  return carries(original, reply) || carries(reply, original);
}

/**
 * The verdict if an exit's leg carries the request for the service's interface. The exit cannot tell such a packet from
 * a packet that has matched a route, so the kernel may choose this leg even if a route matches too.
 */
function byInterface(request: Tuple, leg: Leg, { table, host }: FlowContext): Carried | undefined {
  if (leg.role !== "exit" || leg.interface === undefined) return undefined;
  const verdict = decide(table, { ...request, from: { serviceId: leg.serviceId, byInterface: true } }, host);
  return verdict.type === "carried" ? verdict : undefined;
}

/** How the host treats the source of a connection that comes out of the veth. */
type Treatment = Pick<Leg, "fullyTransparent">;

function outdatedOnHost(context: FlowContext): FlowTest {
  const { table, host, captures, localNetworks, capturesOwnTraffic, hasGuard } = context;
  const local = new Prefixes(localNetworks.flatMap((text) => parseCidr(text) ?? []));
  const isLocal = (address: IpAddress): boolean => local.longestAround(single(address)) !== undefined;
  const isCaptured = captureTest(captures, isLocal, capturesOwnTraffic);
  const foreign = new Prefixes(captures.foreign);
  const reached = new Prefixes(context.hostRoutes.flatMap(({ network }) => (network.prefix > 0 ? network : [])));
  const withInterface = table.legsBy("exit").filter((leg) => leg.interface !== undefined);
  const legsFor = (request: Tuple): readonly Treatment[] =>
    [atOtherSites(table, request.destination), request.destination].flatMap((destination): readonly Treatment[] => {
      if (isLedIntoMapped({ ...request, destination }, context))
        return [{ fullyTransparent: !isMasqueradedForDevices(table, request.destination) }];
      const verdict = decide(table, { ...request, destination, from: {} }, host);
      if (verdict.type !== "carried") return [];
      return [
        ...verdict.legs,
        ...withInterface.filter((leg) => byInterface({ ...request, destination }, leg, context)),
      ];
    });
  return (entry) => {
    const { original, reply, zone } = entry;
    if (zone !== 0 && zone !== VETH_ZONE) return false;
    if (!hasGuard) return [LABEL.captured, LABEL.fromVeth, LABEL.device].some((label) => entry.hasLabel(label));
    // The host has lost the address that the server knows. While the server has no route, that address may return.
    if (entry.hasLabel(LABEL.lanSource) && !isLocal(reply.destination) && reached.longestAround(single(reply.source)))
      return true;
    // Keep established TCP entries. Pegasus resets the connections that it may no longer carry, and the resets need the
    // entry.
    if (original.protocol === PROTOCOLS.tcp && entry.hasSeenReply) return false;
    if (original.port === DNS_PORT && (reply.sourcePort === RESOLVER_PORT || reply.sourcePort === RESTRICTED_PORT))
      return !isRedirectedAlike(entry, context.resolver);
    if (isOlderThanRedirection(entry, context.resolver)) return true;
    if (entry.isExpected || entry.hasLabel(LABEL.ofInterface)) return false;
    if (entry.hasLabel(LABEL.device) && !table.isDevice(original.source) && !table.isDevice(reply.source)) return true;
    // A server's reply created this entry, so the client's packets are in the reply direction.
    if (entry.hasLabel(LABEL.toVeth))
      return isTreatedOtherwise(legsFor(reply), !isSame(original.destination, reply.source));
    // The packet as the host routed it: after destination NAT, and before source NAT.
    const routed = { ...original, destination: reply.source, port: reply.sourcePort };
    const wasCaptured = entry.hasLabel(LABEL.captured);
    if (wasCaptured !== isCaptured(routed)) return true;
    if (entry.hasLabel(LABEL.fromVeth)) {
      // A server has answered a device from another port.
      if (isLedIntoMapped(reply, context)) return false;
      const legs = legsFor(original);
      // A server may answer a service's client from another port.
      const request = legs.length === 0 ? decide(table, reply, host) : undefined;
      if (request?.type === "carried" && !joinsNetworks(request.legs[0])) return false;
      return isTreatedOtherwise(legs, entry.hasLabel(LABEL.masqueraded));
    }
    if (wasCaptured) {
      const request = { ...routed, source: reply.destination };
      return decide(table, request, host).type !== "carried" && !isLedIntoMapped(request, context);
    }
    if (table.isDevice(reply.source) && !isSourceCurrent(table, original.source, reply)) return true;
    if (table.isDevice(original.source) && !isLocal(reply.source))
      return entry.hasLabel(LABEL.masqueraded) !== isMasqueradedForDevices(table, reply.source);
    const isBetweenSites = foreign.longestAround(single(original.source)) !== undefined && table.isOwn(reply.source);
    const answer = { ...reply, destination: original.source, port: original.sourcePort };
    return isCaptured(answer) && (isBetweenSites || !entry.hasLabel(LABEL.outside));
  };
}

/**
 * Whether a query to one of the resolver's addresses was not redirected. A cache repeats an unanswered query from the
 * same port, which keeps the entry alive.
 */
function isOlderThanRedirection({ original, reply }: TrackedFlow, resolver: ResolverAddresses | undefined): boolean {
  const { destination, port, protocol } = original;
  if (resolver === undefined || port !== DNS_PORT || (protocol !== PROTOCOLS.udp && protocol !== PROTOCOLS.tcp))
    return false;
  if (reply.sourcePort !== port || !isSame(reply.source, destination)) return false;
  return (
    formatAddress(destination) === RESOLVER_ADDRESS ||
    resolver.served.some(({ address }) => isSame(address, destination))
  );
}

/** Whether a new query would reach the same resolver as this redirected query. */
function isRedirectedAlike({ original, reply }: TrackedFlow, resolver: ResolverAddresses | undefined): boolean {
  if (resolver === undefined || resolver.taken.some(({ address }) => isSame(address, original.destination)))
    return false;
  const isRestricted = resolver.restricted.some((client) => isInCidr(client, original.source));
  return isRestricted === (reply.sourcePort === RESTRICTED_PORT);
}

/** Whether a device sees a client of this site under the address form, real or mapped, that a new flow would get. */
function isSourceCurrent(table: RouteTable, client: IpAddress, { source: device, destination: shown }: Tuple): boolean {
  if (!table.isOwn(client)) return true;
  const seesMapped = table.devicesSeeingMapped.some((one) => isInCidr(one, device));
  const networks = seesMapped ? table.mappedForDevices : [];
  // Accept any address in the host's networks, because NAT may have given the host's own programs another of its
  // addresses.
  return table.networks.some((one) => isInCidr(networks.includes(one) ? one.seen : one.real, shown));
}

const isTreatedOtherwise = (legs: readonly Treatment[], wasMasqueraded: boolean): boolean =>
  legs.every(({ fullyTransparent }) => fullyTransparent === wasMasqueraded);

const isSame = (one: IpAddress, other: IpAddress): boolean => one.value === other.value;
