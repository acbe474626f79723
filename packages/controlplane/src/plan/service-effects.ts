/** Says in lines what services open beyond the rules, and how a change of networks or devices alters that. Pure. */

import { type AccessDifference, contains, type Site } from "@arctic/core/access";
import { type Cidr, formatCidr } from "@arctic/core/cidr";
import { diversionsBy } from "../records/service-diversions.ts";
import {
  formsOf,
  isAt,
  isAtEnd,
  isGoverned,
  liveTerms,
  type Named,
  namedIn,
  namesDevices,
  peerAt,
  type ServiceTerms,
  type Side,
  standsForLans,
  waysOf,
} from "../records/service-openings.ts";
import type { RecordView } from "../records/view.ts";

/** The most lines that describe one service. */
const MOST_LINES = 100;

/** Returns lines such as `hq (10.1.0.0/24) → 10.9.0.0/16: all ports, by the service lab`. */
export function openedBy(service: ServiceTerms, named: Named): string[] {
  const lines = linesOf(service, [named], ([isOpen]) => isOpen === true, MOST_LINES + 1);
  if (lines.length <= MOST_LINES) return lines;
  return [...lines.slice(0, MOST_LINES), `further networks and devices: all ports, by the service ${service.name}`];
}

/** Returns lines for the connections of rules that a service ends. */
function closedBy(service: ServiceTerms, { services, named }: Served): string[] {
  const lines = diversionsBy(service, services, named.access).map(
    ({ rule, from, to }) =>
      `${from.name} → ${to.name}: what the rule ${rule.name} allows on the routes of the service ${service.name}, whose target is not a gateway of ${to.name}`,
  );
  return lines.slice(0, MOST_LINES);
}

/** Returns what a service, stored or planned, opens beyond the cluster's rules, and what it closes of them. */
export function serviceEffects(peer: RecordView, service: ServiceTerms): Record<"opens" | "closes", string[]> {
  const named = namedIn(peer.policy);
  return { opens: openedBy(service, named), closes: closedBy(service, { services: liveTerms(peer), named }) };
}

/** Compares what the services open and close in two states. */
export function serviceDifference(before: Served, after: Served, limit = Number.POSITIVE_INFINITY): AccessDifference {
  const onlyIn = (own: Served, other: Served): string[] => {
    const othersByName = Map.groupBy(other.services, ({ name }) => name);
    return own.services.flatMap((service) => {
      const namesakes = othersByName.get(service.name) ?? [];
      if (namesakes.some((one) => keyOf(one) === keyOf(service)))
        return linesOf(service, [own.named, other.named], ([here, there]) => here === true && !there, limit);
      const kept = new Set(namesakes.flatMap((one) => openedBy(one, other.named)));
      return openedBy(service, own.named).filter((line) => !kept.has(line));
    });
  };
  const closedIn = (state: Served) => state.services.flatMap((service) => closedBy(service, state));
  const wasClosed = closedIn(before);
  const isClosed = closedIn(after);
  // If a connection's rule has gone too, the connection does not open.
  const stillRuled = closedIn({ ...before, named: after.named }).filter((line) => wasClosed.includes(line));
  return {
    opens: [...onlyIn(after, before), ...stillRuled.filter((line) => !isClosed.includes(line))],
    closes: [...onlyIn(before, after), ...isClosed.filter((line) => !wasClosed.includes(line))],
  };
}

interface Served {
  readonly services: readonly ServiceTerms[];
  readonly named: Named;
}

function keyOf(service: ServiceTerms): string {
  const ways = waysOf(service).map(({ source, destination }) => `${formatCidr(source)} ${formatCidr(destination)}`);
  return [service.source_peer_id, service.target_peer_id, service.follows_rules, ...ways].join();
}

/** How a service treats some addresses in one state. `governed`: rules may decide. */
type Standing = "uncovered" | "plain" | "governed";

interface Part {
  readonly text: string;
  /** One for each state. */
  readonly standings: readonly Standing[];
}

/** @param isWanted gets for each state whether a connection is open */
function linesOf(
  service: ServiceTerms,
  states: readonly Named[],
  isWanted: (isOpen: readonly boolean[]) => boolean,
  limit: number,
): string[] {
  const isOpen = (ends: readonly (Standing | undefined)[]) =>
    !ends.includes("uncovered") && (!service.follows_rules || ends.includes("plain"));
  const lines = new Set<string>();
  for (const way of waysOf(service)) {
    // Thousands of devices have the same standings, so one pair decides for all of them.
    const [clientGroups = [], serverGroups = []] = (["source", "destination"] as const).map((side) => [
      ...Map.groupBy(partsOf(way[side], side, service, states), ({ standings }) => standings.join()).values(),
    ]);
    for (const clients of clientGroups)
      for (const servers of serverGroups) {
        if (!isWanted(states.map((_, at) => isOpen([clients[0]?.standings[at], servers[0]?.standings[at]])))) continue;
        for (const client of clients)
          for (const server of servers) {
            if (lines.size >= limit) return [...lines];
            lines.add(`${client.text} → ${server.text}: all ports, by the service ${service.name}`);
          }
      }
  }
  return [...lines];
}

/** Splits one end of a route into the networks of its peer, and the rest. */
function partsOf(end: Cidr, side: Side, service: ServiceTerms, states: readonly Named[]): Part[] {
  const peer = peerAt(side, service);
  const isAround = (site: Site) => formsOf(site, peer).some((cidr) => contains(cidr, end));
  const sitesByState = states.map((named) => {
    const hasDevices = namesDevices(end, named);
    const sites = named.access.networks.filter(
      (site) => (hasDevices || site.device === undefined) && isAtEnd(site, end, peer),
    );
    // A network keeps its real addresses when it is mapped.
    return new Map(sites.map((site) => [isAt(site, peer) ? site.cidr : formatCidr(site.addresses), site]));
  });
  const all = new Map(sitesByState.toReversed().flatMap((sites) => [...sites]));
  const unnamed = states.map((named): Standing => (standsForLans(end, side, service, named) ? "governed" : "plain"));
  const parts = [...all].map(([cidr, site]): Part => {
    const standingOf = (found: Site | undefined, at: number): Standing => {
      if (found === undefined) return site.device === undefined ? (unnamed[at] as Standing) : "uncovered";
      return isGoverned(found, side, service) ? "governed" : "plain";
    };
    return {
      text:
        site.name === site.device
          ? site.name
          : `${site.name} (${isAround(site) ? formatCidr(end) : formatCidr(site.addresses)})`,
      standings: sitesByState.map((sites, at) => standingOf(sites.get(cidr), at)),
    };
  });
  if ([...all.values()].some(isAround) || states.some((named) => namesDevices(end, named))) return parts;
  return [...parts, { text: restText(end, parts.length > 0, service), standings: unnamed }];
}

function restText(end: Cidr, hasParts: boolean, { follows_rules }: ServiceTerms): string {
  if (end.prefix > 0) return hasParts ? `the rest of ${formatCidr(end)}` : formatCidr(end);
  return `any ${follows_rules ? "unnamed " : hasParts ? "other " : ""}${end.family === 6 ? "IPv6 " : ""}address`;
}
