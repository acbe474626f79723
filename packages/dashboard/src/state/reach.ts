import type { Network, Rule, Service } from "@arctic/agent/client";
import {
  Access,
  formatPorts,
  hasPorts,
  overlaps,
  PROTOCOLS,
  type ResolvedRule,
  type Selection,
} from "@arctic/core/access";
import { type Cidr, formatAddress, parseCidr } from "@arctic/core/cidr";

/** What rules and services name from one network to another. Only the agent's `checkAccess` says whether the gateways carry it. */
export interface Reach {
  /** Whether every host may reach every port of every host. */
  readonly isWhole: boolean;
  readonly text: string;
  /** The rules and services that allow it. */
  readonly rules: readonly string[];
  /** Connections that the rules name, as queries of `checkAccess`. They differ in their hosts, because one may be a gateway. */
  samples(): Sample[];
}

export type Sample = Readonly<Record<"source" | "destination" | "port", string>>;

/** Returns a lookup by the names of two networks. Pure. */
export function reachBetween(
  networks: readonly Network[],
  rules: readonly Rule[],
  services: readonly Service[],
): (from: string, to: string) => Reach | undefined {
  // Of two networks that overlap, the older one is in force.
  const access = new Access(
    networks.toSorted((a, b) => a.changed_at.localeCompare(b.changed_at)),
    rules,
  );
  const coverByRule = new Map(
    access.rules.map(({ name, from, to, ports }) => [name, { from: covered(from), to: covered(to), ports }]),
  );
  const connectionByPair = new Map(access.connections().map((one) => [`${one.from} ${one.to}`, one]));
  const byRules = (from: string, to: string): Reach | undefined => {
    const connection = connectionByPair.get(`${from} ${to}`);
    if (connection === undefined) return undefined;
    const forAllHosts = connection.rules
      .flatMap((name) => coverByRule.get(name) ?? [])
      .filter((cover) => cover.from.has(from) && cover.to.has(to));
    const isWhole = forAllHosts.some(({ ports }) => ports === undefined);
    const note = isWhole || forAllHosts.length === connection.rules.length ? "" : " (depends on the host)";
    const samples = () =>
      samplesOf(
        access.rules.find(({ name }) => name === connection.rules[0]),
        from,
        to,
      );
    return { isWhole, text: `${connection.ports?.join(", ") ?? "all ports"}${note}`, rules: connection.rules, samples };
  };
  const networkByName = new Map(networks.map((network) => [network.name, network]));
  const servicesByEntry = Map.groupBy(services, ({ source_peer_id }) => source_peer_id);
  return (from, to) => {
    const [ruled, clients, servers] = [byRules(from, to), networkByName.get(from), networkByName.get(to)];
    if (ruled?.isWhole || from === to || clients === undefined || servers === undefined) return ruled;
    const served = byServices(
      clients.peer_ids.flatMap((id) => servicesByEntry.get(id) ?? []),
      clients,
      servers,
    );
    if (ruled === undefined || served === undefined || served.isWhole) return served ?? ruled;
    const samples = () => [...ruled.samples(), ...served.samples()];
    return { ...ruled, text: `${ruled.text}; ${served.text}`, rules: [...ruled.rules, ...served.rules], samples };
  };
}

/** What the routes of services carry from one network to another. A service carries every port. */
function byServices(services: readonly Service[], clients: Network, servers: Network): Reach | undefined {
  const within = ({ cidr }: Network, route: string | undefined): { part: Cidr; isWhole: boolean }[] => {
    const [whole, named = whole] = [parseCidr(cidr), route === undefined ? undefined : parseCidr(route)];
    if (whole === undefined || named === undefined || !overlaps(whole, named)) return [];
    return [named.prefix > whole.prefix ? { part: named, isWhole: false } : { part: whole, isWhole: true }];
  };
  const ways = services
    .filter(({ target_peer_id }) => servers.peer_ids.includes(target_peer_id))
    .flatMap(({ name, routes }) =>
      routes.flatMap(({ source_cidr, dest_cidr }) =>
        within(clients, source_cidr).flatMap((from) => within(servers, dest_cidr).map((to) => ({ name, from, to }))),
      ),
    );
  const whole = ways.find(({ from, to }) => from.isWhole && to.isWhole);
  const way = whole ?? ways[0];
  if (way === undefined) return undefined;
  return {
    isWhole: whole !== undefined,
    text: `all ports${whole === undefined ? " (depends on the host)" : ""}`,
    rules: [...new Set(ways.map(({ name }) => `the service ${name}`))],
    samples: () => samplesIn(way.from.part, way.to.part, "tcp/443"),
  };
}

function samplesOf(rule: ResolvedRule | undefined, from: string, to: string): Sample[] {
  const [clients, servers] = [partOf(rule?.from ?? [], from), partOf(rule?.to ?? [], to)];
  if (clients === undefined || servers === undefined) return [];
  const { protocol = PROTOCOLS.icmp, last = 0 } = rule?.ports?.[0] ?? {};
  const port = formatPorts(hasPorts(protocol) ? { protocol, first: last, last } : { protocol, first: 0, last: 65_535 });
  return samplesIn(clients, servers, port);
}

function samplesIn(clients: Cidr, servers: Cidr, port: string): Sample[] {
  return [2n, 3n].map((fifths) => ({ source: hostIn(clients, fifths), destination: hostIn(servers, fifths), port }));
}

/** Addresses of a network that a rule's side names. */
function partOf(side: readonly Selection[], name: string): Cidr | undefined {
  return side.flatMap(({ networks, addresses }) => {
    const network = networks.find((one) => one.name === name);
    return addresses.filter((part) => network !== undefined && overlaps(part, network.addresses));
  })[0];
}

function hostIn({ family, network, prefix }: Cidr, fifths: bigint): string {
  const size = 1n << BigInt((family === 4 ? 32 : 128) - prefix);
  return formatAddress({ family, value: network + (size * fifths) / 5n });
}

/** The networks that a rule's side names as a whole, and not by a CIDR inside them. */
function covered(side: readonly Selection[]): Set<string> {
  return new Set(
    side.flatMap(({ selector, networks }) =>
      networks.filter(({ cidr, as = cidr }) => !selector.includes("/") || selector === as).map(({ name }) => name),
    ),
  );
}
