import { ENTRY_ROLE, markText } from "../planning/mark.ts";
import { VXLAN_PREFIX } from "../planning/names.ts";
import type { Ruleset } from "../planning/ruleset.ts";
import type { Chain, NftSet } from "./nft-objects.ts";

/**
 * Lets a server answer a client from any of its ports, as RFC 4787 asks of NATs (address-dependent filtering). TFTP does so.
 * For connection tracking this is a new flow, from the server to the client. Maps store the service of each request.
 * Entry and exit have separate maps, so that a peer cannot forge an answer to its own request.
 * Debian 12's nft cannot write such rules for IPv6.
 */

export const requestMap = (name: string, valueType: string): NftSet => ({
  kind: "map",
  name,
  type: `type ipv4_addr . ipv4_addr . inet_service : ${valueType}; size 65535; flags dynamic,timeout; timeout 2m`,
  elements: [],
});

export const ANSWER_MAPS: readonly NftSet[] = [
  // At the entry.
  requestMap("udp_sent", "mark"),
  // At the exit.
  requestMap("udp_requests", "mark"),
];

/** The client, the server and the client's port, in a packet to the server and in one from it. */
export const REQUEST_KEY = "ip saddr . ip daddr . udp sport";
export const ANSWER_KEY = "ip daddr . ip saddr . udp dport";

/** At the entry, for packets that go into a tunnel. */
export const RECORD_REQUEST = `ct state new meta l4proto udp update @udp_sent { ${REQUEST_KEY} : meta mark }`;

/** At the entry, for new flows out of a tunnel. */
export const ACCEPT_ANSWERS = `meta l4proto udp ct mark set ${ANSWER_KEY} map @udp_sent goto udp_answer`;
export const UDP_ANSWER_CHAIN: Chain = {
  name: "udp_answer",
  rules: ["iifname . ct mark @tunnel_flows accept", "drop"],
};

/** At the entry, for the client's packets to the port that has answered. */
export const FOLLOW_ANSWER = `ct mark & ${markText(ENTRY_ROLE)} != 0 meta mark set ct mark accept`;

/** At the exit, for packets from a server. */
export const returnAnswers = ({ exitFlows }: Pick<Ruleset, "exitFlows">): string[] =>
  exitFlows.length === 0
    ? []
    : [
        "ct mark @exit_flows goto replies",
        `ct state new meta l4proto udp ct mark set ${ANSWER_KEY} map @udp_requests goto replies`,
      ];

/** At the exit. Records requests with the port that they leave with. */
export function exitAnswerChains({ exitFlows }: Pick<Ruleset, "exitFlows">): Chain[] {
  if (exitFlows.length === 0) return [];
  const rules = [
    "type filter hook postrouting priority srcnat + 1; policy accept;",
    `oifname != "${VXLAN_PREFIX}*" ct state new meta l4proto udp ct mark @exit_flows update @udp_requests { ${REQUEST_KEY} : ct mark }`,
  ];
  return [{ name: "record_udp_requests", rules }];
}
