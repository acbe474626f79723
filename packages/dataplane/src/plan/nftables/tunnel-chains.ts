import { OVERLAY_NETWORK } from "../../base/addresses/overlay.ts";
import { markText, PEER_MASK, PLAIN_BIT, peerMark, peerTag } from "../desired/mark.ts";
import { VXLAN_PREFIX } from "../desired/names.ts";
import type { Ruleset, TunnelFilter } from "../desired/ruleset.ts";
import { type Chain, FAMILIES, FAMILY, familyOf, type NftSet, setOf } from "./nft-objects.ts";

/**
 * The rules that depend on how a packet travels in the tunnel: in the peer's VXLAN device, or in plain WireGuard. An
 * arriving packet gets its peer's tag first, and the other chains know the peer only by that tag. A leaving packet is
 * routed to the VXLAN device unless `choose_carrier` marks it as plain.
 */

export const VXLAN_LINKS = `"${VXLAN_PREFIX}*"`;
/** The expression for the tag of the peer that has sent a packet. It is valid until the packet is routed. */
export const FROM_PEER = "meta priority";

/** The sets whose elements count each peer's plain packets. Their keys equal the peer's mark. */
export const PLAIN_COUNTERS = { received: "plain_received", sent: "plain_sent" } as const;

const plainPeers = ({ tunnels }: Ruleset): TunnelFilter[] => tunnels.filter(({ plain }) => plain.accepted.length > 0);

/** The interfaces through which users' packets enter and leave the tunnel, as nft expects them after `iifname`. */
export const tunnelLinks = (ruleset: Ruleset): string[] => [
  ...(ruleset.isInHostNamespace ? [] : [`"${ruleset.tunnelInterface}"`]),
  VXLAN_LINKS,
];

const ofFamily = (family: 4 | 6, networks: readonly string[]): string[] =>
  networks.filter((network) => familyOf(network) === family);

export function tunnelSets(ruleset: Ruleset): NftSet[] {
  const peers = plainPeers(ruleset);
  return [
    {
      kind: "map",
      name: "vxlan_peers",
      type: "type ifname : classid",
      elements: ruleset.tunnels.map(({ link, peerIndex }) => ({ key: `"${link}"`, value: peerTag(peerIndex) })),
    },
    ...FAMILIES.map(
      (family): NftSet => ({
        kind: "map",
        name: `plain_peers${family}`,
        type: `type ${FAMILY[family].type} : classid; flags interval`,
        elements: peers.flatMap(({ plain, peerIndex }) =>
          ofFamily(family, plain.accepted).map((key) => ({ key, value: peerTag(peerIndex) })),
        ),
      }),
    ),
    setOf(
      PLAIN_COUNTERS.received,
      "classid; counter",
      peers.map(({ peerIndex }) => peerTag(peerIndex)),
    ),
    setOf(
      PLAIN_COUNTERS.sent,
      "mark; counter",
      peers.map(({ peerIndex }) => markText(peerMark(peerIndex))),
    ),
  ];
}

/** For the raw hook. Tags each user's packet from the tunnel, and continues with the chain `from_peer`. */
export const tagRules = ({ tunnelInterface }: Ruleset): string[] => [
  `iifname "${tunnelInterface}" goto tag_plain`,
  `iifname ${VXLAN_LINKS} goto tag_vxlan`,
];

export function tunnelChains(ruleset: Ruleset): Chain[] {
  const sending = ruleset.tunnels.filter(({ plain }) => plain.offered.length > 0 && plain.sources.length > 0);
  return [
    {
      name: "tag_plain",
      rules: [
        // VXLAN's outer packets and the probes need no connection tracking, because WireGuard has authenticated them.
        `ip6 saddr ${OVERLAY_NETWORK} notrack accept`,
        // WireGuard has checked that the source belongs to the peer.
        ...FAMILIES.map(
          (family) =>
            `${FROM_PEER} set ${FAMILY[family].ip} saddr map @plain_peers${family} ${FROM_PEER} @${PLAIN_COUNTERS.received} goto from_peer`,
        ),
        "drop",
      ],
    },
    { name: "tag_vxlan", rules: [`${FROM_PEER} set iifname map @vxlan_peers goto from_peer`, "drop"] },
    ...sending.map(plainChain),
    {
      name: "choose_carrier",
      rules: [
        ...FAMILIES.flatMap((family) => {
          const choices = sending.flatMap(({ plain, peerIndex }) =>
            ofFamily(family, plain.offered).map((network) => `${network} : goto plain_${peerIndex}`),
          );
          return choices.length === 0 ? [] : `${FAMILY[family].ip} daddr vmap { ${choices.join(", ")} }`;
        }),
        "accept",
      ],
    },
    {
      name: "enters_plain",
      rules: [
        `meta mark & ${markText(PLAIN_BIT)} == 0 drop`,
        `meta mark set meta mark ^ ${markText(PLAIN_BIT)} meta mark & ${markText(PEER_MASK)} @${PLAIN_COUNTERS.sent} goto enters_tunnel`,
        "drop",
      ],
    },
  ];
}

/** For packets to a peer's networks. A service may lead to the same addresses through another peer. */
function plainChain({ peerIndex, plain, plainMarks }: TunnelFilter): Chain {
  const rules = FAMILIES.flatMap((family) => {
    const sources = ofFamily(family, plain.sources);
    if (sources.length === 0 || plainMarks.length === 0) return [];
    const match = `${FAMILY[family].ip} saddr { ${sources.join(", ")} } meta mark { ${plainMarks.map(markText).join(", ")} }`;
    return `${match} meta mark set meta mark | ${markText(PLAIN_BIT)} accept`;
  });
  return { name: `plain_${peerIndex}`, rules: [...rules, "accept"] };
}
