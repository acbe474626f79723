/**
 * Follows a connection from gateway to gateway, and describes the result. The verdict at each hop comes from the data
 * plane's logic.
 */
import { formatAddress, isInCidr, parseCidr } from "../../encoding/cidr.ts";
import type { PeerId } from "../../identity/id.ts";
import { isCarried } from "../access.ts";
import { whyNotCarried } from "../gateways.ts";
import type { Traffic } from "../match.ts";
import type { Site } from "../sites.ts";
import { gatewaysOfContainer } from "./containers.ts";
import { ownSourceOf } from "./own-source.ts";
import type { Asked, Followed, Outcome, Topology } from "./topology.ts";
import { verdictOfUnnamed, verdictOutside } from "./unfiltered.ts";

/** Follows a connection through the cluster. `traffic` has the addresses as other sites see them. Pure. */
export function followConnection(traffic: Traffic, topology: Topology): Followed {
  const owners = gatewaysOfContainer(traffic.source, topology).map((peer) => topology.gateways(peer).name);
  const client = formatAddress(traffic.source);
  if (owners.length > 1) {
    const reason = `ambiguous: the containers of ${owners.sort().join(", ")} all have addresses such as ${client}: ask the container's gateway, with --peer PEER`;
    return { is_allowed: false, from: undefined, to: undefined, rules: [], services: [], reason };
  }
  const source = ownSourceOf(traffic, topology);
  const followed = followSent({ ...traffic, source }, topology);
  if (source === traffic.source) return followed;
  const who =
    owners.length === 0 ? "that gateway's programs" : `${client} is a container of ${owners[0]}, whose programs`;
  return { ...followed, reason: `${followed.reason}; ${who} connect from ${formatAddress(source)}` };
}

function followSent(traffic: Traffic, topology: Topology): Followed {
  const { from, to, rules: allowing } = topology.access.check(traffic);
  const lan = from?.isInternet ? undefined : from;
  const outcomes = entriesFor(traffic, lan, topology).map((entry) =>
    outcomeFrom(entry, { traffic, lan, to }, topology),
  );
  // Clients in a network use the network's first working gateway. Any other client may be behind the source of any
  // service.
  const first = lan
    ? outcomes[0]
    : (outcomes.find(({ type }) => type === "carried") ?? outcomes.find(({ type }) => type === "refused"));
  const ends = { from: from?.name, to: to?.name };
  const notes = [...new Set(first?.notes)];
  const outside = lan ? verdictOutside({ traffic, lan, to }, outcomes, topology) : undefined;
  const isTaken = first !== undefined && first.type !== "ignored";
  const direct = outside ?? (lan || isTaken ? undefined : verdictOfUnnamed({ traffic, lan, to }, topology));
  if (direct !== undefined) return { ...direct, ...ends, rules: [], services: [] };
  if (first?.type !== "carried") {
    // No rule can name an address outside the networks.
    const isUnnamed = to === undefined && first?.code === "no_rule";
    const said = isUnnamed ? undefined : first?.reason;
    const refusal =
      first?.type === "refused" && !isUnnamed ? first.reason : whyIgnored({ traffic, lan, to }, topology, said);
    return {
      is_allowed: false,
      ...ends,
      rules: [],
      services: [],
      reason: [`not allowed: ${refusal}`, ...notes].join("; "),
    };
  }
  const rules = lan && to && isCarried(lan, to) ? [...allowing] : [];
  const by = [
    ...rules.map((name) => `the rule ${name}`),
    ...(topology.domainsAllowing?.(traffic) ?? []).map((name) => `the forwarded domain ${name}`),
    ...first.services.map((name) => `the service ${name}`),
  ];
  const others = outcomes.flatMap(({ type, reason }) => (lan && type !== "carried" ? `but ${reason}` : []));
  const entry = topology.gateways(first.entry).name;
  const assumed = lan ? [] : [`the client is in no network, so this holds only if its packets reach ${entry}`];
  const reason = [`allowed by ${by.join(", ")}`, ...others, ...assumed, ...notes].join("; ");
  return { is_allowed: true, ...ends, rules, services: first.services, reason };
}

/** Returns the hosts that may receive the client's packets. A gateway's programs and containers use only that gateway. */
function entriesFor({ source }: Traffic, lan: Site | undefined, topology: Topology): PeerId[] {
  const ofContainer = gatewaysOfContainer(source, topology);
  if (ofContainer.length > 0) return ofContainer;
  const entries = inOrderOfUse([...new Set(lan?.peer_ids ?? topology.serviceSources)], lan, topology);
  const own = entries.find((peer) => {
    const hop = topology.hopAt(peer);
    return hop.isHostAddress(hop.atItsSite(source));
  });
  return own === undefined ? entries : [own];
}

/** Sorts hosts by preference. Hosts that are down, or that refuse the network, come last. */
function inOrderOfUse(peers: readonly PeerId[], network: Site | undefined, { gateways, isDown }: Topology): PeerId[] {
  const isFaulty = (peer: PeerId) => network && whyNotCarried(network, gateways(peer));
  const rank = (peer: PeerId) => (isFaulty(peer) ? 2 : Number(isDown(peer)));
  return peers.toSorted((a, b) => rank(a) - rank(b));
}

/** A path can have several hops, because a service's exit may pass a connection on to another site's network. */
const MAX_HOPS = 8;

function outcomeFrom(first: PeerId, { traffic, lan, to }: Asked, topology: Topology): Outcome {
  const { gateways, hopAt } = topology;
  const services: string[] = [];
  const visited = [first];
  const ended = (type: Outcome["type"], reason = ""): Outcome => ({
    type,
    entry: first,
    services,
    notes: visited.flatMap((peer) => notesOn(peer, topology)),
    reason: `at ${gateways(visited.at(-1) ?? first).name}, ${reason}`,
  });
  let entry = first;
  let flow = { ...traffic, source: hopAt(first).atItsSite(traffic.source) };
  while (visited.length <= MAX_HOPS) {
    const near = hopAt(entry).decide(flow);
    const isByService = near.type === "carried" && near.legs[0].byRules !== true;
    if (near.type === "ignored" && (services.length > 0 || near.isAllowed)) return ended("carried");
    // Rules do not apply to a client outside the networks.
    const isByRules = near.type === "refused" ? near.leg?.byRules !== false : !isByService;
    if (isByRules && services.length === 0 && lan === undefined) return ended("ignored");
    const { problem } = gateways(entry);
    if (!isByService && problem !== undefined) return ended("refused", problem);
    if (near.type !== "carried") return { ...ended(near.type, near.reason), code: near.code };
    const usable = near.legs.flatMap(({ peerId, refuse }) => (refuse === undefined ? (peerId as PeerId) : []));
    const [chosen] = inOrderOfUse(usable, isByService ? undefined : to, topology);
    const leg = near.legs.find(({ peerId, refuse }) => peerId === chosen && refuse === undefined) ?? near.legs[0];
    const exit = leg.peerId as PeerId;
    visited.push(exit);
    if (isByService) services.push(leg.name ?? leg.serviceId);
    const far = hopAt(exit).decide({ ...flow, source: near.source }, leg.serviceId);
    if (far.type !== "carried") return ended("refused", far.reason);
    if (!isByService || to === undefined || to.isInternet || to.peer_ids.includes(exit)) return ended("carried");
    entry = exit;
    flow = { ...flow, source: far.source, destination: far.destination };
  }
  return ended("refused", "the services form a loop: see arctic services list");
}

function notesOn(peer: PeerId, { gateways, hopAt, isDown }: Topology): string[] {
  const { name, problem } = gateways(peer);
  if (isDown(peer)) return [`${name} is down`];
  if (problem !== undefined || hopAt(peer).isFullyKnown) return [];
  return [
    `${name} has not reported all its addresses and exit settings, so its own verdict may differ; arctic trace tries the connection`,
  ];
}

const ADD_NETWORK = "add its LAN with arctic networks add CIDR --peer PEER";

/** Explains, in terms of networks, why no gateway takes a connection. `said` is the reason that the entry gave. */
function whyIgnored({ traffic, lan: from, to }: Asked, { access }: Topology, said = ""): string {
  const source = formatAddress(traffic.source);
  const destination = formatAddress(traffic.destination);
  if (from === undefined)
    return `${source} is in no network of the cluster, and no service carries its traffic: ${ADD_NETWORK}. If its network is mapped, give the mapped address`;
  const flaw = to === undefined ? access.flawOfAddress(destination) : undefined;
  if (flaw?.cause === "unmapped_address")
    return `${destination} is in the mapped network ${flaw.network}: use the mapped address ${flaw.mapped}`;
  if (to === undefined) return `${destination} is in no network of the cluster; ${said || ADD_NETWORK}`;
  if (to.isInternet)
    return `no rule sends ${source} in ${from.name} to ${destination} in ${to.name}, or its gateway is in that network itself: arctic access allow --from ${from.name} --to ${to.name}`;
  if (isInCidr(parseCidr(from.cidr) ?? from.addresses, traffic.destination))
    return `${destination} is also an address at the site of ${from.name}, so it stays there: map ${to.name} too, with arctic networks update ${to.name} --as CIDR`;
  return said;
}
