/** The parts of the rules that concern one gateway. */
import { groupBy } from "../base/collections.ts";
import { type Cidr, parseCidr } from "../encoding/cidr.ts";
import type { ResolvedRule, Selection, Site } from "./access.ts";
import { joinPorts, type Match } from "./match.ts";

/** The part of some rules that leads from one item of a side to another. */
export interface SelectedMatch {
  readonly from: Selection;
  readonly to: Selection;
  readonly ports: Match["ports"];
  readonly proxy: false | undefined;
}

/** The parts of the rules that have a side at this host. Parts with the same two sides and the same way for TCP are joined. */
export function matchesAt(rules: readonly ResolvedRule[], own: ReadonlySet<Site>): SelectedMatch[] {
  const selections = new Set(rules.flatMap(({ from, to }) => [...from, ...to]));
  const here = new Set([...selections].filter(({ networks }) => networks.some((network) => own.has(network))));
  const parts = rules.flatMap(({ from: sources, to: destinations, ports, proxy }) =>
    sources.flatMap((from) =>
      destinations.filter((to) => here.has(from) || here.has(to)).map((to) => ({ from, to, ports, proxy })),
    ),
  );
  const bySides = groupBy(parts, ({ from, to, proxy }) => `${from.selector} ${to.selector} ${proxy}`);
  return [...bySides.values()].flatMap(([first, ...others]) =>
    first === undefined || first.from.networks.length === 0 || first.to.networks.length === 0
      ? []
      : { ...first, ports: joinPorts([first, ...others].map(({ ports }) => ports)) },
  );
}

/** The network of some clients, and that of their servers. */
export type Pair = readonly [from: Site, to: Site];

/** The pairs of networks that a match connects, of which exactly one is this host's. */
export function pairsOf(matches: readonly SelectedMatch[], own: readonly Site[]): Pair[] {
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

/** A part of a network, in the addresses that its own site uses. */
export function atItsSite(part: Cidr, { cidr, addresses }: Site): Cidr {
  return { ...part, network: part.network - addresses.network + (parseCidr(cidr) ?? addresses).network };
}
