import { formatAddress } from "../../../base/addresses/cidr.ts";
import type { HostRoute } from "../../desired/host-info.ts";
import { addressIn, FAMILY, keyExpression, mapName, type NftSet, setOf } from "../../nftables/nft-objects.ts";
import type { CapturedRoute } from "./captures.ts";

/** Longest-prefix matching in nftables: one set for each pair of prefix lengths, and rules in the order of those lengths. */

/** The captured routes of one family and the same prefix lengths. */
export interface Lookup {
  readonly family: 4 | 6;
  /** The prefix length of the destinations. */
  readonly length: number;
  readonly hasSource: boolean;
  readonly set: NftSet;
  /** The part of a rule that matches the routes. */
  readonly match: string;
}

/** A rule and its rank in the order from the longest prefix to the shortest. */
export interface Ranked {
  readonly rank: number;
  readonly rule: string;
}

export function lookupsFrom(routes: readonly CapturedRoute[]): Lookup[] {
  const groups = Map.groupBy(routes, ({ source, destination: to }) => `${to.family} ${to.prefix} ${source?.prefix}`);
  return [...groups.values()].flatMap((group): Lookup[] => {
    const [first] = group;
    if (first === undefined) return [];
    const { family, prefix: destinationLength } = first.destination;
    const lengths = { family, sourceLength: first.source?.prefix, destinationLength };
    const sides = ({ source, destination }: CapturedRoute) => [source, destination].filter((one) => one !== undefined);
    const types = sides(first).map(() => FAMILY[family].type);
    const keys = group.map((route) => sides(route).map(({ network }) => formatAddress({ family, value: network })));
    const name = mapName("captured", lengths);
    const set = setOf(
      name,
      types.join(" . "),
      keys.map((key) => key.join(" . ")),
    );
    const match = `${keyExpression(lengths)} @${name}`;
    return [{ family, length: destinationLength, hasSource: first.source !== undefined, set, match }];
  });
}

export const longestFirst = (rules: readonly Ranked[]): string[] =>
  rules.toSorted((a, b) => b.rank - a.rank).map(({ rule }) => rule);

/** Returns from the chain if a packet leaves by the interface of one of these routes. */
export function returnBy<R extends HostRoute>(routes: readonly R[], rankOf: (route: R) => number): Ranked[] {
  const paths = routes.flatMap((route) => route.links.map((link) => ({ link, route, rank: rankOf(route) })));
  const groups = Map.groupBy(paths, ({ link, route, rank }) => `${link} ${route.network.family} ${rank}`);
  return [...groups.values()].flatMap(([first, ...others]) => {
    if (first === undefined) return [];
    const networks = [first, ...others].map(({ route }) => route.network);
    return [{ rank: first.rank, rule: `oifname "${first.link}" ${addressIn("daddr", networks).join()} return` }];
  });
}
