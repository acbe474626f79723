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

const requestMap = (name: string, valueType: string): NftSet => ({
  kind: "map",
  name,
  type: `type ipv4_addr . ipv4_addr . inet_service : ${valueType}; size 65535; flags dynamic,timeout; timeout 2m`,
  elements: [],
});

export const ANSWER_MAPS: readonly NftSet[] = [
  // At the entry.
  requestMap("udp_sent", "mark"),
  // At the exit: the service, and the client behind an address of this host.
  requestMap("udp_requests", "mark"),
  requestMap("udp_clients", "ipv4_addr"),
];

/** The client, the server and the client's port, in a packet to the server and in one from it. */
const REQUEST_KEY = "ip saddr . ip daddr . udp sport";
const ANSWER_KEY = "ip daddr . ip saddr . udp dport";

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
        // A masqueraded request may have the port of a program on this host. That program keeps its datagrams.
        "ct state new meta l4proto udp fib daddr type local socket transparent 0 return",
        `ct state new meta l4proto udp ct mark set ${ANSWER_KEY} map @udp_requests goto replies`,
      ];

/** At the exit. Records requests after masquerading, and translates the answers back to the client's address. */
export function exitAnswerChains({ exitFlows, masqueraded }: Pick<Ruleset, "exitFlows" | "masqueraded">): Chain[] {
  if (exitFlows.length === 0) return [];
  const toServer = `oifname != "${VXLAN_PREFIX}*" ct state new meta l4proto udp`;
  const remember = [
    "type filter hook postrouting priority srcnat + 1; policy accept;",
    `${toServer} ct mark @exit_flows update @udp_requests { ${REQUEST_KEY} : ct mark }`,
  ];
  if (masqueraded.length === 0) return [{ name: "record_udp_requests", rules: remember }];
  const rememberClient = `${toServer} ct mark @masqueraded update @udp_clients { ${REQUEST_KEY} : ct original ip saddr }`;
  return [
    { name: "record_udp_requests", rules: [...remember, rememberClient] },
    {
      name: "dnat_udp_answers",
      rules: [
        "type nat hook prerouting priority dstnat; policy accept;",
        `meta l4proto udp ct mark @masqueraded dnat ip to ${ANSWER_KEY} map @udp_clients`,
      ],
    },
  ];
}
