/**
 * Derives a host's services from networks and rules. Each pair of an entry and a gateway of a network gets one service. Both ends
 * compute the same one, so it needs no record.
 */
import { createHash } from "node:crypto";
import type { PeerId } from "@arctic/core";
import {
  type Access,
  contains,
  formatPorts,
  joinPorts,
  type Match,
  type Network,
  overlaps,
  type Selection,
  type Site,
} from "@arctic/core/access";
import { type Cidr, formatCidr, parseCidr } from "@arctic/core/cidr";
import type { PlanAccess, PlanService } from "@arctic/dataplane";

export interface AccessPlan {
  readonly services: readonly PlanService[];
  /** Absent if this host is the gateway of no network. */
  readonly access?: PlanAccess;
}

/** The agent computes its plan every second, and rules seldom change. */
const lastByAccess = new WeakMap<Access, { readonly self: PeerId; readonly plan: AccessPlan }>();

/** Its time grows with the rules and the networks, not with their pairs. */
export function planFromAccess(access: Access, self: PeerId): AccessPlan {
  const last = lastByAccess.get(access);
  const plan = last?.self === self ? last.plan : derive(access, self);
  lastByAccess.set(access, { self, plan });
  return plan;
}

function derive(access: Access, self: PeerId): AccessPlan {
  const own = access.networks.filter(({ peer_ids }) => peer_ids.includes(self));
  if (own.length === 0) return { services: [] };
  const matches = matchesAt(access, new Set(own));
  const selections = [...new Set(matches.flatMap(({ from, to }) => [from, to]))];
  const indexOf = new Map(selections.map((selection, at) => [selection, at]));
  const lans = own.filter(({ isInternet }) => !isInternet);
  // This site's own addresses stay here, also if another site has them.
  const isHere = ({ addresses }: Site) => lans.some((lan) => contains(atItsSite(lan.addresses, lan), addresses));
  const foreign = access.networks.filter(
    (network) => !network.isInternet && !own.includes(network) && !isHere(network),
  );
  return {
    services: servicesFor(access, pairsOf(matches, own), self),
    access: {
      address_sets: selections.map(({ addresses }) => addresses.map(formatCidr)),
      matches: matches.map(({ from, to, ports }) => ({
        sources: indexOf.get(from) ?? 0,
        destinations: indexOf.get(to) ?? 0,
        ...(ports === undefined ? {} : { ports: ports.map(formatPorts) }),
      })),
      captured: [
        ...foreign.map(({ addresses }) => ({ dest_cidr: formatCidr(addresses) })),
        ...internetClients(matches, own),
      ],
      networks: lans.map(({ cidr, as }) => ({ cidr, ...(as && { as }) })),
    },
  };
}

/** The ids that an entry's services into a network can have. */
export function serviceIdsInto({ name, peer_ids }: Network, entry: PeerId): string[] {
  return peer_ids.flatMap((exit) => [false, true].map((isMasked) => serviceIdOf({ name, entry, exit, isMasked })));
}

interface SelectedMatch {
  readonly from: Selection;
  readonly to: Selection;
  readonly ports: Match["ports"];
}

/** The parts of the rules that have a side at this host. Parts with the same two sides are joined. */
function matchesAt({ rules }: Access, own: ReadonlySet<Site>): SelectedMatch[] {
  const selections = new Set(rules.flatMap(({ from, to }) => [...from, ...to]));
  const here = new Set([...selections].filter(({ networks }) => networks.some((network) => own.has(network))));
  const parts = rules.flatMap(({ from: sources, to: destinations, ports }) =>
    sources.flatMap((from) =>
      destinations.filter((to) => here.has(from) || here.has(to)).map((to) => ({ from, to, ports })),
    ),
  );
  const bySides = Map.groupBy(parts, ({ from, to }) => `${from.selector} ${to.selector}`);
  return [...bySides.values()].flatMap(([first, ...others]) =>
    first === undefined || first.from.networks.length === 0 || first.to.networks.length === 0
      ? []
      : { ...first, ports: joinPorts([first, ...others].map(({ ports }) => ports)) },
  );
}

type Pair = readonly [from: Site, to: Site];

/** The pairs of networks that a match connects, of which exactly one is this host's. */
function pairsOf(matches: readonly SelectedMatch[], own: readonly Site[]): Pair[] {
  return own.flatMap((network) => {
    const facing = (near: "from" | "to", far: "from" | "to"): Site[] => {
      const selections = new Set(matches.filter((one) => one[near].networks.includes(network)).map((one) => one[far]));
      const found = new Set([...selections].flatMap(({ networks }) => networks));
      return [...found].filter(({ addresses }) => addresses.family === network.addresses.family);
    };
    return [
      ...facing("from", "to").map((to): Pair => [network, to]),
      ...facing("to", "from").map((from): Pair => [from, network]),
    ];
  });
}

/** What tells one derived service from another. */
interface Leg {
  /** The network that it leads into. */
  readonly name: string;
  readonly entry: PeerId;
  readonly exit: PeerId;
  readonly isMasked: boolean;
}

function servicesFor({ networks }: Access, pairs: readonly Pair[], self: PeerId): PlanService[] {
  const lansByPeer = Map.groupBy(
    networks.filter(({ isInternet }) => !isInternet).flatMap((lan) => lan.peer_ids.map((peer) => ({ peer, lan }))),
    ({ peer }) => peer,
  );
  // A client whose address also exists at the exit's site would get no answer.
  const isTakenAt = (exit: PeerId, { addresses }: Site): boolean =>
    lansByPeer.get(exit)?.some(({ lan }) => overlaps(parseCidr(lan.cidr) ?? lan.addresses, addresses)) === true;
  const serviceById = new Map<string, PlanService>();
  for (const [from, to] of pairs)
    for (const entry of from.peer_ids.filter((peer) => !to.peer_ids.includes(peer)))
      for (const [rank, exit] of to.peer_ids.entries()) {
        if (entry !== self && exit !== self) continue;
        const leg = { name: to.name, entry, exit, isMasked: to.masquerade || to.isInternet || isTakenAt(exit, from) };
        const id = serviceIdOf(leg);
        const service = serviceById.get(id) ?? serviceOf(id, leg, self);
        const route = { source_cidr: formatCidr(from.addresses), dest_cidr: formatCidr(to.addresses) };
        service.routes.push({ route_id: service.routes.length + 1, priority: to.peer_ids.length - rank, ...route });
        serviceById.set(id, service);
      }
  return [...serviceById.values()];
}

function serviceOf(id: string, { name, entry, exit, isMasked }: Leg, self: PeerId): PlanService {
  return {
    service_id: id,
    name: `network ${name}`,
    role: entry === self ? "entry" : "exit",
    peer_id: entry === self ? exit : entry,
    fully_transparent: !isMasked,
    bandwidth_limit_mbps: 0,
    routes: [],
    is_filtered: true,
  };
}

const BASE32 = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";

/** Begins with 7, which the time in a created service's id does not reach for millennia. */
function serviceIdOf({ name, entry, exit, isMasked }: Leg): string {
  const hash = createHash("sha256").update(`arctic/network-service/v1 ${entry} ${exit} ${name} ${isMasked}`).digest();
  return `svc_7${[...hash.subarray(0, 25)].map((byte) => BASE32[byte % 32]).join("")}`;
}

/** This host's clients that a rule sends to the internet through another site. All others keep the host's default route. */
function internetClients(matches: readonly SelectedMatch[], own: readonly Site[]): PlanAccess["captured"] {
  const captured = matches.flatMap(({ from, to }) => {
    const [internet] = to.networks;
    if (internet?.isInternet !== true || own.includes(internet)) return [];
    const part = parseCidr(to.selector) ?? internet.addresses;
    const lans = own.filter((lan) => from.networks.includes(lan) && lan.addresses.family === part.family);
    return lans.map((lan) => ({
      source_cidr: formatCidr(atItsSite(parseCidr(from.selector) ?? lan.addresses, lan)),
      dest_cidr: formatCidr(part),
    }));
  });
  return [...new Map(captured.map((one) => [`${one.source_cidr} ${one.dest_cidr}`, one])).values()];
}

/** A part of a network, in the addresses that its own site uses. */
function atItsSite(part: Cidr, { cidr, addresses }: Site): Cidr {
  return { ...part, network: part.network - addresses.network + (parseCidr(cidr) ?? addresses).network };
}
