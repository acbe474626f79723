import { PROTOCOLS } from "@arctic/core/match";
import { type IpAddress, isInCidr, Prefixes, parseCidr, single } from "../addresses/cidr.ts";
import { decide, isDevice, isMasqueradedForDevices } from "../contract/decide.ts";
import type { HostFacts } from "../contract/gateway-report.ts";
import type { Leg } from "../contract/legs.ts";
import { atOtherSites, atThisSite, type RouteTable } from "../contract/route-table.ts";
import type { TrackedFlow, Tuple } from "../linux/netlink/conntrack.ts";
import { ENTRY_ROLE, EXIT_ROLE, LABEL, VETH_ZONE } from "../planning/mark.ts";
import { type Captures, captureTest } from "./routing/captures.ts";

/**
 * Connection tracking keeps the NAT and the path that a flow's first packet got. This file finds the entries that a first packet
 * would not get today. It compares each entry with the verdict, not with an earlier plan, so a crash loses nothing.
 */

export interface FlowContext {
  readonly table: RouteTable;
  readonly host: HostFacts;
  readonly captures: Captures;
  readonly markByService: ReadonlyMap<string, number>;
  /** The networks of the host's local table. */
  readonly localNetworks: readonly string[];
  readonly capturesOwnTraffic: boolean;
  /** Whether the host has the table whose rules stop an outdated flow. It has none if it carries no traffic. */
  readonly hasGuard: boolean;
}

export type FlowTest = (entry: TrackedFlow) => boolean;

/** Pure. `combined` is for the host's namespace if the inner part runs there, too. */
export function outdatedFlows(context: FlowContext): Readonly<Record<"inner" | "host" | "combined", FlowTest>> {
  const legByMark = new Map(context.table.legs.map((leg) => [context.markByService.get(leg.serviceId), leg]));
  const host = outdatedOnHost(context);
  return {
    host,
    inner: (entry) => {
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

/** A server may have begun the entry, with an answer from another port. So either direction may be the client's. */
function isCurrent(entry: TrackedFlow, leg: Leg, { table, host }: FlowContext, isOnlyNat: boolean): boolean {
  const { original, reply, zone } = entry;
  if (leg.role === "entry" && leg.interface !== undefined) return true;
  const isBetweenNetworks = table.matcher(leg.peerId)(original, ({ byRules }) => byRules).length > 0;
  if (zone !== 0 && isBetweenNetworks) return false;
  const carries = (sent: Tuple, answered: Tuple): boolean => {
    const from = leg.role === "exit" ? { from: { peerId: leg.peerId } } : {};
    const verdict = decide(table, { ...sent, ...from }, host);
    if (verdict.type !== "carried" || !verdict.legs.includes(leg)) return false;
    const isMapped = isSame(answered.source, verdict.destination) && isSame(answered.destination, verdict.source);
    if (isOnlyNat && !isMapped) return false;
    if (leg.role === "exit" && sent === original && entry.hasLabel(LABEL.masqueraded) === leg.fullyTransparent)
      return false;
    // This site's packets must leave a peer that is out, if another one leads to the same network.
    const onward = leg.role === "entry" ? verdict : decide(table, answered, host);
    if (onward.type !== "carried" || onward.legs[0].isOut === true) return true;
    return !onward.legs.some(({ peerId, isOut }) => peerId === leg.peerId && isOut === true);
  };
  return carries(original, reply) || carries(reply, original);
}

function outdatedOnHost({ table, host, captures, localNetworks, capturesOwnTraffic, hasGuard }: FlowContext): FlowTest {
  const local = new Prefixes(localNetworks.flatMap((text) => parseCidr(text) ?? []));
  const isLocal = (address: IpAddress): boolean => local.longestAround(single(address)) !== undefined;
  const isCaptured = captureTest(captures, isLocal, capturesOwnTraffic);
  const foreign = new Prefixes(captures.foreign);
  const legsFor = (request: Tuple): readonly Leg[] =>
    [atOtherSites(table, request.destination), request.destination].flatMap((destination) => {
      const verdict = decide(table, { ...request, destination, from: {} }, host);
      return verdict.type === "carried" ? verdict.legs : [];
    });
  return (entry) => {
    const { original, reply, zone } = entry;
    if (zone !== 0 && zone !== VETH_ZONE) return false;
    if (!hasGuard) return [LABEL.captured, LABEL.fromVeth, LABEL.device].some((label) => entry.hasLabel(label));
    // Pegasus ends the TCP connections that it may no longer carry, and their resets need the entry.
    if (original.protocol === PROTOCOLS.tcp && entry.hasSeenReply) return false;
    if (entry.isExpected || entry.hasLabel(LABEL.ofInterface)) return false;
    if (entry.hasLabel(LABEL.device) && !isDevice(table, original.source) && !isDevice(table, reply.source))
      return true;
    // A server has begun it with an answer, so the client's packets are the replies.
    if (entry.hasLabel(LABEL.toVeth))
      return isTreatedOtherwise(legsFor(reply), !isSame(original.destination, reply.source));
    // The packet as the host routed it: after destination NAT, and before source NAT.
    const routed = { ...original, destination: reply.source, port: reply.sourcePort };
    const wasCaptured = entry.hasLabel(LABEL.captured);
    if (wasCaptured !== isCaptured(routed)) return true;
    if (entry.hasLabel(LABEL.fromVeth)) {
      // Version 0.3 mapped addresses on the host.
      if (!isSame(atThisSite(table, original.destination), original.destination)) return true;
      const legs = legsFor(original);
      // A server may answer a service's client from another port.
      const request = legs.length === 0 ? decide(table, reply, host) : undefined;
      if (request?.type === "carried" && !request.legs[0].byRules) return false;
      return isTreatedOtherwise(legs, entry.hasLabel(LABEL.masqueraded));
    }
    if (wasCaptured) return decide(table, { ...routed, source: reply.destination }, host).type !== "carried";
    if (isDevice(table, original.source) && !isLocal(reply.source))
      return entry.hasLabel(LABEL.masqueraded) !== isMasqueradedForDevices(table, reply.source);
    const isBetweenSites =
      foreign.longestAround(single(original.source)) !== undefined &&
      table.networks.some(({ real }) => isInCidr(real, reply.source));
    const answer = { ...reply, destination: original.source, port: original.sourcePort };
    return isCaptured(answer) && (isBetweenSites || !entry.hasLabel(LABEL.outside));
  };
}

const isTreatedOtherwise = (legs: readonly Leg[], wasMasqueraded: boolean): boolean =>
  legs.every(({ fullyTransparent }) => fullyTransparent === wasMasqueraded);

const isSame = (one: IpAddress, other: IpAddress): boolean => one.value === other.value;
