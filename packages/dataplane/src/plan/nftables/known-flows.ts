import { VETH } from "../desired/veth.ts";
import { type Chain, digestOf, expiring, FAMILIES, FAMILY, ICMPV6, type NftSet, setOf } from "./nft-objects.ts";
import { FROM_PEER } from "./tunnel-chains.ts";

/**
 * Remembers the flows whose requests may enter or leave the tunnel, so that their later packets need one lookup instead of the
 * routes, the rules and the exit's policy. The sets are named after the rest of the table, so any change to it empties them.
 */

const ENDS = {
  entry: {
    condition: `ct state established iifname "${VETH.inner.name}"`,
    verdict: "meta mark set ct mark goto choose_carrier",
  },
  exit: { condition: "ct status confirmed", verdict: "goto exit_known" },
} as const;

type End = keyof typeof ENDS;

/** Ends the caller's chain for a packet of a known flow. */
export const takeKnown = (end: End): string => `jump known_at_${end}`;
/** For a packet that has passed all checks, and whose flow has its mark. */
export const learn = (end: End): string => `${ENDS[end].condition} jump learn_at_${end}`;

/** @param rest all that decides a flow's verdict */
export function knownFlowParts(rest: object): { sets: NftSet[]; chains: Chain[] } {
  const edition = digestOf(JSON.stringify(rest));
  const ends = ["entry", "exit"] as const;
  const nameOf = (end: End, family: 4 | 6): string => `${end}_flows${family}_${edition}`;
  const keyOf = (family: 4 | 6): string =>
    `${FROM_PEER} . ct mark . ${FAMILY[family].ip} saddr . ${FAMILY[family].ip} daddr . meta l4proto . th dport`;
  const typeOf = (family: 4 | 6): string =>
    `classid . mark . ${FAMILY[family].type} . ${FAMILY[family].type} . inet_proto . inet_service; ${expiring("1m")}`;
  return {
    sets: ends.flatMap((end) => FAMILIES.map((family) => setOf(nameOf(end, family), typeOf(family), []))),
    chains: ends.flatMap((end): Chain[] => [
      {
        name: `known_at_${end}`,
        rules: FAMILIES.map((family) => `${keyOf(family)} @${nameOf(end, family)} ${ENDS[end].verdict}`),
      },
      {
        name: `learn_at_${end}`,
        // ICMP has its checksum in place of a port.
        rules: FAMILIES.map(
          (family) => `meta l4proto != { icmp, ${ICMPV6} } add @${nameOf(end, family)} { ${keyOf(family)} }`,
        ),
      },
    ]),
  };
}
