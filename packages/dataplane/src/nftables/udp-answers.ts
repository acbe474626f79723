import { ENTRY_ROLE, markText } from "../planning/mark.ts";
import { VXLAN_PREFIX } from "../planning/names.ts";
import type { Ruleset } from "../planning/ruleset.ts";
import type { Chain, NftSet } from "./nft-objects.ts";

/**
 * Lets a server answer a client from any of its ports, as RFC 4787 asks of NATs (address-dependent filtering). TFTP does so.
 * For connection tracking this is a new flow, from the server to the client. Two maps hold the way back for each port that a
 * server has heard from. Debian 12's nft cannot write such rules for IPv6.
 */

const HELD = "size 65535; flags dynamic,timeout; timeout 2m";

export const ANSWER_MAPS: readonly NftSet[] = [
  { kind: "map", name: "ways_back", type: `type ipv4_addr . inet_service : mark; ${HELD}`, elements: [] },
  // The client behind an address of this host.
  { kind: "map", name: "askers", type: `type ipv4_addr . inet_service : ipv4_addr; ${HELD}`, elements: [] },
];

/** The server and the client's port, in a packet to the server and in one from it. */
const ASKED = "ip daddr . udp sport";
const ANSWERING = "ip saddr . udp dport";

/** At the entry, for packets that go into a tunnel. */
export const REMEMBER_ASKED = `ct state new meta l4proto udp update @ways_back { ${ASKED} : meta mark }`;

/** At the entry, for new flows out of a tunnel. */
export const ADMIT_ANSWERS = `meta l4proto udp ct mark set ${ANSWERING} map @ways_back jump answering`;
export const ANSWERING_CHAIN: Chain = {
  name: "answering",
  rules: [
    // An exit's entries are for answers from its own networks. A packet out of a tunnel must still pass the exit's checks.
    `ct mark & ${markText(ENTRY_ROLE)} == 0 return`,
    "iifname . ct mark @tunnel_flows accept",
    "drop",
  ],
};

/** At the entry, for the client's packets to the port that has answered. */
export const FOLLOW_ANSWER = `ct mark & ${markText(ENTRY_ROLE)} != 0 meta mark set ct mark accept`;

/** At the exit, for packets from a server. */
export const returnAnswers = ({ exitFlows }: Pick<Ruleset, "exitFlows">): string[] =>
  exitFlows.length === 0
    ? []
    : [
        "ct mark @exit_flows goto replies",
        `ct state new meta l4proto udp ct mark set ${ANSWERING} map @ways_back goto replies`,
      ];

/** At the exit. Addresses are looked at after they were changed for the server, and then changed back for the client. */
export function exitAnswerChains({ exitFlows, masqueraded }: Pick<Ruleset, "exitFlows" | "masqueraded">): Chain[] {
  if (exitFlows.length === 0) return [];
  const toServer = `oifname != "${VXLAN_PREFIX}*" ct state new meta l4proto udp`;
  const remember = [
    "type filter hook postrouting priority srcnat + 1; policy accept;",
    `${toServer} ct mark @exit_flows update @ways_back { ${ASKED} : ct mark }`,
  ];
  if (masqueraded.length === 0) return [{ name: "asked_servers", rules: remember }];
  const rememberClient = `${toServer} ct mark @masqueraded update @askers { ${ASKED} : ct original ip saddr }`;
  return [
    { name: "asked_servers", rules: [...remember, rememberClient] },
    {
      name: "answers_to_askers",
      rules: [
        "type nat hook prerouting priority dstnat; policy accept;",
        `meta l4proto udp ct mark @masqueraded dnat ip to ${ANSWERING} map @askers`,
      ],
    },
  ];
}
