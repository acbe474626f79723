import { ENTRY_ROLE, markText, REFUSE_ROLE, TPROXY_MARK } from "../planning/mark.ts";
import { VXLAN_PREFIX, WORKER_UID } from "../planning/names.ts";
import type { Ruleset } from "../planning/ruleset.ts";
import { type Chain, entryLookup, FAMILIES, FAMILY } from "./nft-objects.ts";

/**
 * Lets programs on an entry's own host use its services. TCP takes a detour through the loopback interface, because TPROXY
 * works on incoming packets alone. The data plane's own packets, and all packets to other peers, keep their ordinary routes.
 */

/** For the end of the output hook's chain. */
export function ownTrafficRules(ruleset: Ruleset): string[] {
  if (!ruleset.capturesOwnTraffic) return [];
  // A service for all addresses would otherwise capture the host's traffic to its peers, its name server and its operator.
  const maps = ruleset.entryMaps.filter(
    ({ destinationLength }) => destinationLength !== undefined && destinationLength > 0,
  );
  if (maps.length === 0) return [];
  return [
    "meta mark != 0x00000000 return",
    `meta skuid ${WORKER_UID} return`,
    "ct direction reply return",
    ...[ruleset.tunnelInterface, `${VXLAN_PREFIX}*`].map((link) => `oifname "${link}" return`),
    "fib daddr type != unicast return",
    ...FAMILIES.flatMap((family) => [
      `${FAMILY[family].ip} daddr @forbidden${family} return`,
      `${FAMILY[family].ip} daddr @peers${family} return`,
    ]),
    ...maps.map((map) => `${entryLookup(ruleset, map)} goto own_captured`),
  ];
}

export function ownTrafficChain(ruleset: Ruleset): Chain[] {
  if (!ruleset.capturesOwnTraffic) return [];
  return [
    {
      name: "own_captured",
      rules: [
        `meta mark & ${markText(REFUSE_ROLE)} != 0 goto refused`,
        `meta l4proto tcp meta mark set meta mark & 0xfffffff0 | ${markText(TPROXY_MARK)} accept`,
        ...(ruleset.sharedMarks.length === 0 ? [] : ["meta mark & 0x0000fff0 == 0 jump shared"]),
        "meta mark @without_tunnel reject with icmpx type host-unreachable",
        "ct mark set meta mark",
        "ct direction . ct mark @counted",
        "meta priority set ct mark map @limited",
      ],
    },
  ];
}

/** Takes the host's own connections, which arrive through the loopback interface. */
export const ownConnectionRule = ({ capturesOwnTraffic }: Ruleset): string[] =>
  capturesOwnTraffic
    ? [
        `iifname "lo" meta l4proto tcp ct direction original meta mark & 0x0000000f == ${markText(TPROXY_MARK)} goto to_pegasus`,
      ]
    : [];

/** Accepts answers for the host's own programs out of the tunnel. */
export const ownAnswerRule = ({ capturesOwnTraffic }: Ruleset): string[] =>
  capturesOwnTraffic
    ? [`ct direction reply ct mark & ${markText(ENTRY_ROLE)} != 0 iifname . ct mark @tunnel_flows accept`]
    : [];
