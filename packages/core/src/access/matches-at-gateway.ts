/** Selects the parts of the rules that concern one gateway. */

import { groupBy } from "../base/collections.ts";
import { type Cidr, parseCidr } from "../encoding/cidr.ts";
import type { ResolvedRule } from "./access.ts";
import { joinPorts, type Match } from "./match.ts";
import type { Selection, Site } from "./sites.ts";

/** The traffic that rules allow from one selector to another. */
export interface SelectedMatch {
  readonly from: Selection;
  readonly to: Selection;
  readonly ports: Match["ports"];
  readonly proxy: false | undefined;
  readonly expires_at?: string | undefined;
}

/**
 * Returns the parts of the rules that have a side at this host. Merges parts that have the same two sides and the same
 * `proxy` setting and expiry.
 */
export function matchesAt(rules: readonly ResolvedRule[], own: ReadonlySet<Site>): SelectedMatch[] {
  const selections = new Set(rules.flatMap(({ from, to }) => [...from, ...to]));
  const here = new Set([...selections].filter(({ networks }) => networks.some((network) => own.has(network))));
  const parts = rules.flatMap(({ from: sources, to: destinations, ports, proxy, expires_at }) =>
    sources.flatMap((from) =>
      destinations.filter((to) => here.has(from) || here.has(to)).map((to) => ({ from, to, ports, proxy, expires_at })),
    ),
  );
  const bySides = groupBy(
    parts,
    ({ from, to, proxy, expires_at }) => `${from.selector} ${to.selector} ${proxy} ${expires_at}`,
  );
  return [...bySides.values()].flatMap(([first, ...others]) =>
    first === undefined || first.from.networks.length === 0 || first.to.networks.length === 0
      ? []
      : { ...first, ports: joinPorts([first, ...others].map(({ ports }) => ports)) },
  );
}

/** Translates a part of a network from its mapped addresses to the addresses at its own site. */
export function atItsSite(part: Cidr, { cidr, addresses }: Site): Cidr {
  return { ...part, network: part.network - addresses.network + (parseCidr(cidr) ?? addresses).network };
}
