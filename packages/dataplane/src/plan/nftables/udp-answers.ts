import { ENTRY_ROLE, markText } from "../desired/mark.ts";
import type { Ruleset } from "../desired/ruleset.ts";
import { type Chain, expiring, type NftSet, PRIORITY } from "./nft-objects.ts";
import { tunnelLinks } from "./tunnel-chains.ts";

/**
 * Lets a server answer a client from any of its ports, as RFC 4787 asks of NATs (address-dependent filtering). TFTP
 * needs this. Connection tracking sees such an answer as a new flow from the server to the client, so maps record the
 * service of each request. Entry and exit have separate maps, so that a peer cannot forge an answer to its own request.
 * Debian 12's nft cannot express these rules for IPv6.
 */

export const REQUEST_TYPE = "ipv4_addr . ipv4_addr . inet_service";
export const REQUEST_EXPIRY = expiring("2m");

export const requestMap = (name: string, valueType: string, key = REQUEST_TYPE): NftSet => ({
  kind: "map",
  name,
  type: `type ${key} : ${valueType}; ${REQUEST_EXPIRY}`,
  elements: [],
});

export const ANSWER_MAPS: readonly NftSet[] = [
  // At the entry.
  requestMap("udp_sent", "mark"),
  requestMap("udp_own", "mark", "ipv4_addr . inet_service"),
  // At the exit.
  requestMap("udp_requests", "mark"),
];

/** The client, the server and the client's port, in a request and in an answer respectively. */
export const REQUEST_KEY = "ip saddr . ip daddr . udp sport";
export const ANSWER_KEY = "ip daddr . ip saddr . udp dport";

/** At the entry, for new flows out of a tunnel. A server may answer the gateway at another of its addresses, as DHCP does. */
export const ACCEPT_ANSWERS = [
  `meta l4proto udp ct mark set ${ANSWER_KEY} map @udp_sent jump udp_answer`,
  "meta l4proto udp ip daddr @host4 ct mark set ip saddr . udp dport map @udp_own jump udp_answer",
];

/** At the entry, for the client's packets to the port that has answered. */
export const FOLLOW_ANSWER = `ct mark & ${markText(ENTRY_ROLE)} != 0 meta mark set ct mark goto choose_carrier`;

/** At the exit, for packets from a server. For traffic under access rules, the server's own route takes precedence. */
export const RETURN_ANSWERS = [
  `ct state new meta l4proto udp ct mark set ${ANSWER_KEY} map @udp_requests`,
  "ct mark @exit_flows ct mark != @by_rules goto replies",
];

export const answerChains = (ruleset: Ruleset): Chain[] => [
  {
    // Records requests with the address and the port that they leave with.
    name: "record_udp_requests",
    hook: { hook: "postrouting", type: "filter", priority: PRIORITY.srcnat + 1 },
    rules: [
      "meta l4proto != udp return",
      "ct state != new return",
      ...tunnelLinks(ruleset).map((link) => `oifname ${link} goto record_udp_sent`),
      `ct mark @exit_flows update @udp_requests { ${REQUEST_KEY} : ct mark }`,
    ],
  },
  {
    name: "record_udp_sent",
    rules: [
      `ct mark & ${markText(ENTRY_ROLE)} != 0 update @udp_sent { ${REQUEST_KEY} : ct mark }`,
      `ct mark & ${markText(ENTRY_ROLE)} != 0 ct mark @by_rules ip saddr @host4 update @udp_own { ip daddr . udp sport : ct mark }`,
    ],
  },
];
