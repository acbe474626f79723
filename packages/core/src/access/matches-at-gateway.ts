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

/** The clients' network and the servers' network. */
export type Pair = readonly [from: Site, to: Site];

/**
 * Returns the pairs of networks that the matches connect through two gateways. One network of each pair belongs to this
 * host. The other belongs to it only if one of the two has a further gateway.
 */
export function pairsOf(matches: readonly SelectedMatch[], own: readonly Site[]): Pair[] {
  const matchesByNetwork = (side: "from" | "to") =>
    groupBy(
      matches.flatMap((match) => match[side].networks.map((network) => ({ network, match }))),
      ({ network }) => network,
    );
  const bySide = { from: matchesByNetwork("from"), to: matchesByNetwork("to") };
  // A selection may have thousands of devices, so sort out those behind the same gateways once.
  const remoteBySelection = new Map<Selection, Map<string, Site[]>>();
  const remoteIn = (selection: Selection, { peer_ids }: Site): Site[] => {
    const byGateways = remoteBySelection.get(selection) ?? new Map<string, Site[]>();
    const key = peer_ids.join();
    const remote = byGateways.get(key) ?? selection.networks.filter((other) => other.peer_ids.join() !== key);
    remoteBySelection.set(selection, byGateways.set(key, remote));
    return remote;
  };
  return own.flatMap((network) => {
    const facing = (near: "from" | "to", far: "from" | "to"): Site[] => {
      const selections = new Set(bySide[near].get(network)?.map(({ match }) => match[far]));
      const found = new Set([...selections].flatMap((selection) => remoteIn(selection, network)));
      return [...found].filter(({ addresses }) => addresses.family === network.addresses.family);
    };
    return [
      ...facing("from", "to").map((to): Pair => [network, to]),
      ...facing("to", "from").map((from): Pair => [from, network]),
    ];
  });
}

/** Translates a part of a network from its mapped addresses to the addresses at its own site. */
export function atItsSite(part: Cidr, { cidr, addresses }: Site): Cidr {
  return { ...part, network: part.network - addresses.network + (parseCidr(cidr) ?? addresses).network };
}
