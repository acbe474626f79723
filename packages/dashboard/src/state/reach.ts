import type { Network, Rule } from "@arctic/agent/client";
import {
  Access,
  formatPorts,
  hasPorts,
  overlaps,
  PROTOCOLS,
  type ResolvedRule,
  type Selection,
} from "@arctic/core/access";
import { type Cidr, formatAddress } from "@arctic/core/cidr";

/** What the rules name from one network to another. Only the agent's `checkAccess` says whether the gateways carry it. */
export interface Reach {
  /** Whether every host may reach every port of every host. */
  readonly isWhole: boolean;
  readonly text: string;
  readonly rules: readonly string[];
  /** Connections that the rules name, as queries of `checkAccess`. They differ in their hosts, because one may be a gateway. */
  samples(): Sample[];
}

export type Sample = Readonly<Record<"source" | "destination" | "port", string>>;

/** Returns a lookup by the names of two networks. Pure. */
export function reachBetween(
  networks: readonly Network[],
  rules: readonly Rule[],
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
  return (from, to) => {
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
}

function samplesOf(rule: ResolvedRule | undefined, from: string, to: string): Sample[] {
  const [clients, servers] = [partOf(rule?.from ?? [], from), partOf(rule?.to ?? [], to)];
  if (clients === undefined || servers === undefined) return [];
  const { protocol = PROTOCOLS.icmp, last = 0 } = rule?.ports?.[0] ?? {};
  const port = formatPorts(hasPorts(protocol) ? { protocol, first: last, last } : { protocol, first: 0, last: 65_535 });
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
