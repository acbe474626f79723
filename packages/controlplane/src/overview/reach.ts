/** Finds the rules and services that lead from one row of the access matrix to one column. Pure. */

import type { Service } from "@arctic/client/schema";
import {
  contains,
  formatPorts,
  hasPorts,
  hostsIn,
  isCarried,
  isOwnAddress,
  joinPorts,
  type Network as Member,
  overlaps,
  PROTOCOLS,
  type ResolvedRule,
  type Selection,
  SIGNING_IN_GROUP,
  type Site,
} from "@arctic/core/access";
import { type Cidr, formatAddress, parseCidr } from "@arctic/core/cidr";
import { uncut } from "@arctic/core/internal";
import { type Named, namesDevices } from "../records/service-openings.ts";
import type { Focus, Party } from "./parties.ts";

/**
 * The traffic that rules and services allow from one party to another. Only `checkAccess` says whether the gateways
 * carry it.
 */
export interface Reach {
  /** Whether every host may reach every port of every host. */
  readonly isWhole: boolean;
  readonly text: string;
  /** The names of the rules and services that allow the traffic. */
  readonly rules: string[];
  readonly services: string[];
  /**
   * Returns sample connections as queries for `checkAccess`. They use different hosts, because one host may be a
   * gateway.
   */
  samples(): Sample[];
}

export type Sample = Readonly<Record<"source" | "destination" | "port", string>>;

/** Returns a function that finds the reach between two parties. */
export function reachBetween(
  named: Named,
  services: readonly Service[],
): (from: Party, to: Party) => Reach | undefined {
  const { access } = named;
  const asClient = sharesOn("from", access.rules);
  const asServer = sharesOn("to", access.rules);
  const servicesByEntry = Map.groupBy(services, ({ source_peer_id }) => source_peer_id);
  return (from, to) => {
    const ruled = byRules(asClient(from), asServer(to), from.kind === "group" || to.kind === "group");
    if (ruled?.isWhole || from.name === to.name) return ruled;
    const served = byServices(servicesByEntry, from, to, named);
    if (ruled === undefined || served === undefined || served.isWhole) return served ?? ruled;
    const samples = () => [...ruled.samples(), ...served.samples()];
    return { ...ruled, text: `${ruled.text}; ${served.text}`, services: served.services, samples };
  };
}

/** The part of a party that one side of a rule names. */
interface Share {
  readonly sites: readonly Site[];
  /** Whether the party is a group, and the side names only members of it, or other groups that they are in. */
  readonly isForMembers: boolean;
  /** Whether the side names every host of the party. */
  readonly isWhole: boolean;
  /**
   * The named servers in the party, or the hosts that were searched for. Empty if the side also selects hosts of the party
   * in another way.
   */
  readonly names: readonly string[];
  /** Returns some of the addresses that the side names in one of `sites`. */
  partIn(site: Site): Cidr | undefined;
}

type Shares = ReadonlyMap<ResolvedRule, Share>;

/** Returns a lookup of the rules that name a party on this side. It computes each party once. */
function sharesOn(side: "from" | "to", rules: readonly ResolvedRule[]): (party: Party) => Shares {
  const selected = rules.map((rule) => ({
    rule,
    siteByName: new Map(rule[side].flatMap(({ networks }) => networks).map((site) => [site.name, site])),
    whole: covered(rule[side]),
  }));
  const sharesByParty = new Map<Party, Shares>();
  return (party) => {
    const known = sharesByParty.get(party);
    if (known !== undefined) return known;
    const shares = new Map<ResolvedRule, Share>();
    for (const { rule, siteByName, whole } of selected) {
      // This group's row shows what remains without a lease, and not what its members reach through their other groups.
      if (party.name === SIGNING_IN_GROUP && !rule[side].some((one) => uncut(one).selector === party.name)) continue;
      const partIn = (site: Site) => partOf(rule[side], site, party.focus);
      const named = party.members.flatMap(({ name }) => siteByName.get(name) ?? []);
      const sites = party.focus === undefined ? named : named.filter(partIn);
      if (sites.length === 0) continue;
      // A rule for members is not a rule of their group, even if the group has no other members.
      const isForMembers =
        party.kind === "group" &&
        party.focus === undefined &&
        !rule[side].some((one) => uncut(one).selector === party.name);
      const isWhole = !isForMembers && party.members.every(({ name }) => whole.has(name));
      const names = isWhole ? [] : (focusedNames(rule[side], party.focus) ?? serverNamesIn(rule[side], sites));
      shares.set(rule, { sites, isWhole, isForMembers, names, partIn });
    }
    sharesByParty.set(party, shares);
    return shares;
  };
}

/** Returns the search's label if the side names all hosts that were searched for. */
function focusedNames(side: readonly Selection[], focus: Focus | undefined): string[] | undefined {
  const isNamed = (cidr: Cidr) => side.some(({ addresses }) => addresses.some((part) => contains(part, cidr)));
  return focus?.parts.every(({ seen }) => isNamed(seen)) ? [focus.label] : undefined;
}

function serverNamesIn(side: readonly Selection[], sites: readonly Site[]): string[] {
  if (!side.some(({ isServer }) => isServer)) return [];
  const inside = side.filter(({ networks }) => networks.some((network) => sites.includes(network)));
  return inside.every(({ isServer }) => isServer) ? inside.map((one) => uncut(one).selector) : [];
}

/** The networks that a rule's side names as a whole, without exceptions, and not by a CIDR or a server inside them. */
function covered(side: readonly Selection[]): Set<string> {
  return new Set(
    side
      .filter(({ isServer }) => !isServer)
      .flatMap(({ selector, networks, cut }) =>
        cut
          ? cut.parts
              .filter(({ network, cidr }) => cidr.prefix === network.addresses.prefix)
              .map(({ network }) => network)
          : networks.filter(({ cidr, as = cidr }) => !selector.includes("/") || selector === as),
      )
      .map(({ name }) => name),
  );
}

function byRules(asClient: Shares, asServer: Shares, hasGroup: boolean): Reach | undefined {
  const all = [...asClient].flatMap(([written, clients]) => {
    const servers = asServer.get(written);
    if (servers === undefined || carriedPair(clients.sites, servers.sites) === undefined) return [];
    const rule = asItReaches(written, servers.sites);
    if (rule.ports?.length === 0) return [];
    const isForAll = clients.isWhole && servers.isWhole;
    return { rule, clients, servers, isForAll, hosts: hostsText(clients, servers) };
  });
  const allowing = all.filter(({ clients, servers }) => !clients.isForMembers && !servers.isForMembers);
  const first = allowing[0] ?? all[0];
  if (first === undefined) return undefined;
  const forAll = allowing.filter(({ isForAll }) => isForAll);
  const portsOf = (some: typeof allowing) =>
    joinPorts(some.map(({ rule }) => rule.ports))
      ?.map(formatPorts)
      .join(", ") ?? "all ports";
  const unnamed = allowing.filter(({ hosts }) => hosts === undefined);
  const common = portsOf(forAll);
  const any = portsOf(unnamed);
  // List exceptions separately, so that a rule for one laptop does not hide what the whole group may do.
  const extra = portsOf(unnamed.filter(({ isForAll }) => !isForAll));
  const uneven = hasGroup && forAll.length > 0 ? `${common}; some hosts: ${extra}` : `${any} (depends on the host)`;
  const general = unnamed.length === 0 ? [] : [common === any ? any : uneven];
  const isWhole = forAll.some(({ rule }) => rule.ports === undefined);
  const named = [...Map.groupBy(isWhole ? [] : allowing, ({ hosts }) => hosts)].flatMap(([hosts, some]) =>
    hosts === undefined ? [] : `${portsOf(some)} ${hosts}`,
  );
  const beyond = all.filter((one) => !allowing.includes(one) && portsOf([...forAll, one]) !== common);
  const members = beyond
    .flatMap(({ clients, servers }) => [clients, servers].filter(({ isForMembers }) => isForMembers))
    .flatMap(({ sites }) => sites.map(({ name, device = name }) => device));
  const exception = `${allowing.length === 0 ? `${portsOf(beyond)} only` : "more"} for ${shortened([...new Set(members)].sort()).join(", ")}`;
  return {
    isWhole,
    text: [...general, ...shortened(named), ...(beyond.length === 0 ? [] : [exception])].join("; "),
    rules: all.map(({ rule }) => rule.name),
    services: [],
    samples: () => samplesOf(first.rule, first.clients, first.servers),
  };
}

const PING = { protocol: PROTOCOLS.icmp, first: 0, last: 65_535 };

/** A gateway's own address answers only pings, unless the rule names that address or the gateway. */
function asItReaches(rule: ResolvedRule, servers: readonly Site[]): ResolvedRule {
  const isNamed = (site: Site) =>
    rule.to.some((one) => one.networks.includes(site) && (one.isGateway || hostsIn(one).length > 0));
  if (!servers.every((site) => isOwnAddress(site) && !isNamed(site))) return rule;
  return { ...rule, ports: rule.ports?.filter(({ protocol }) => protocol === PING.protocol) ?? [PING] };
}

/** Describes the hosts of a rule that names servers, such as `to wiki`. Returns undefined if neither side is only named servers. */
function hostsText(clients: Share, servers: Share): string | undefined {
  if (clients.names.length + servers.names.length === 0) return undefined;
  const textOf = (word: string, { isWhole, names }: Share): string[] =>
    isWhole ? [] : [`${word} ${shortened(names).join(", ") || "some hosts"}`];
  return [...textOf("from", clients), ...textOf("to", servers)].join(" ");
}

const MAX_LISTED = 4;

function shortened(items: readonly string[]): readonly string[] {
  if (items.length <= MAX_LISTED) return items;
  return [...items.slice(0, MAX_LISTED - 1), `and ${items.length - MAX_LISTED + 1} more`];
}

function carriedPair(
  clients: readonly Site[],
  servers: readonly Site[],
): Record<"client" | "server", Site> | undefined {
  for (const client of clients) {
    const server = servers.find((one) => isCarried(client, one));
    if (server !== undefined) return { client, server };
  }
  return undefined;
}

/** Returns the reach that services' routes provide between two sets of networks. A service carries every port. */
function byServices(
  servicesByEntry: ReadonlyMap<string, readonly Service[]>,
  clients: Party,
  servers: Party,
  named: Named,
): Reach | undefined {
  const waysByPair = clients.members.flatMap((client) => {
    const services = client.peer_ids.flatMap((id) => servicesByEntry.get(id) ?? []);
    if (services.length === 0) return [[]];
    return servers.members.map((server) =>
      servedWays(services, client, server, named).filter(
        ({ from, to }) => isInFocus(clients, client, from) && isInFocus(servers, server, to),
      ),
    );
  });
  const ways = waysByPair.flat();
  const way = ways.find(({ isWhole }) => isWhole) ?? ways[0];
  if (way === undefined) return undefined;
  const isWhole = waysByPair.every((some) => some.some((one) => one.isWhole));
  return {
    isWhole,
    text: isWhole ? "all ports" : "all ports (depends on the host)",
    rules: [],
    services: [...new Set(ways.map(({ name }) => name))],
    samples: () => FIFTHS.map((fifths) => sampleIn(way.from, way.to, "tcp/443", fifths)),
  };
}

function isInFocus({ focus }: Party, member: Member, route: Cidr): boolean {
  return focus?.parts.some(({ network, real }) => network === member.name && overlaps(real, route)) ?? true;
}

interface ServedWay {
  readonly name: string;
  readonly from: Cidr;
  readonly to: Cidr;
  readonly isWhole: boolean;
}

function servedWays(services: readonly Service[], client: Member, server: Member, names: Named): ServedWay[] {
  const within = ({ cidr, device }: Member, route: string | undefined): { part: Cidr; isWhole: boolean }[] => {
    const whole = parseCidr(cidr);
    const named = route === undefined ? whole : parseCidr(route);
    if (whole === undefined || named === undefined || !overlaps(whole, named)) return [];
    if (device !== undefined && (route === undefined || !namesDevices(named, names))) return [];
    return [named.prefix > whole.prefix ? { part: named, isWhole: false } : { part: whole, isWhole: true }];
  };
  const [ofClient, ofServer] = [client, server].map(({ cidr }) => parseCidr(cidr));
  if (ofClient?.family !== ofServer?.family) return [];
  // The internet is no named network for a service, and has only the public addresses.
  const internet = ofServer?.prefix === 0 ? names.access.select(server.name).addresses : undefined;
  const leadsThere = ({ part }: { part: Cidr }) => internet?.some((one) => overlaps(one, part)) ?? true;
  return services
    .filter(({ target_peer_id }) => server.peer_ids.includes(target_peer_id))
    .filter(({ follows_rules }) => !follows_rules || internet !== undefined)
    .flatMap(({ name, routes }) =>
      routes.flatMap(({ source_cidr, dest_cidr }) =>
        within(client, source_cidr).flatMap((from) =>
          within(server, dest_cidr)
            .filter(leadsThere)
            .map((to) => ({
              name,
              from: from.part,
              to: to.part,
              isWhole: from.isWhole && to.isWhole,
            })),
        ),
      ),
    );
}

/** The positions of the two sample hosts in their networks, in fifths of the address range. */
const FIFTHS = [2n, 3n];

/** Returns two sample connections: between the first members of the groups, and between the last members. */
function samplesOf(rule: ResolvedRule, clients: Share, servers: Share): Sample[] {
  const { protocol = PROTOCOLS.icmp, last = 0 } = rule.ports?.[0] ?? {};
  const port = formatPorts(hasPorts(protocol) ? { protocol, first: last, last } : { protocol, first: 0, last: 65_535 });
  const pairs = [
    carriedPair(clients.sites, servers.sites),
    carriedPair(clients.sites.toReversed(), servers.sites.toReversed()),
  ];
  return FIFTHS.flatMap((fifths, at) => {
    const pair = pairs[at];
    const from = pair && clients.partIn(pair.client);
    const to = pair && servers.partIn(pair.server);
    return from === undefined || to === undefined ? [] : sampleIn(from, to, port, fifths);
  });
}

function sampleIn(clients: Cidr, servers: Cidr, port: string, fifths: bigint): Sample {
  return { source: hostIn(clients, fifths), destination: hostIn(servers, fifths), port };
}

/** Returns a part of a network that a rule's side names. With a focus, the part lies inside the focus. */
function partOf(side: readonly Selection[], site: Site, focus: Focus | undefined): Cidr | undefined {
  const named = side.filter(({ networks }) => networks.includes(site)).flatMap(({ addresses }) => addresses);
  if (focus === undefined) return named.find((part) => overlaps(part, site.addresses));
  for (const { seen } of focus.parts.filter(({ network }) => network === site.name)) {
    const part = named.find((one) => overlaps(one, seen));
    if (part !== undefined) return contains(part, seen) ? seen : part;
  }
  return undefined;
}

/** Returns an address well inside a network, because gateways usually have its first or its last address. */
export function hostIn({ family, network, prefix }: Cidr, fifths: bigint = 3n): string {
  const size = 1n << BigInt((family === 4 ? 32 : 128) - prefix);
  return formatAddress({ family, value: network + (size * fifths) / 5n });
}
