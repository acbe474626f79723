import type { Leg } from "../contract/legs.ts";
import type { TableParts } from "../nftables/nft.ts";
import {
  type Chain,
  expiring,
  FAMILIES,
  FAMILY,
  ICMPV6,
  IS_FIRST,
  type NftSet,
  setOf,
} from "../nftables/nft-objects.ts";
import { ANSWER_KEY, REQUEST_EXPIRY, REQUEST_KEY, REQUEST_TYPE } from "../nftables/udp-answers.ts";
import { MASQUERADE_LABEL, markText } from "../planning/mark.ts";
import { DEVICE_LINK } from "../planning/names.ts";
import { INNER_ADDRESS, VETH } from "../planning/veth.ts";
import { HOST_MARK, HOST_MARK_MASK, LABEL, VETH_ZONE } from "./host-marks.ts";

/**
 * The return path: the host's chains that send a connection's replies into the veth, if it came from there. So an exit needs no
 * routes to its clients, and its firewall sees their real addresses. These chains do not depend on the plan.
 */

export const VETH_NAME = `"${VETH.host.name}"`;
const OTHER_BITS = markText(~HOST_MARK_MASK >>> 0);

export const setMark = (mark: number): string => `meta mark set meta mark & ${OTHER_BITS} | ${markText(mark)}`;

const OUR_MARKS = Object.values(HOST_MARK).map(markText);
const CLEAR_MARK = `meta mark & ${markText(HOST_MARK_MASK)} { ${OUR_MARKS.join(", ")} } meta mark set meta mark & ${OTHER_BITS}`;

/** The packets that must go into the veth. */
const RETURNING = [`ct direction reply ct label ${LABEL.fromVeth}`, `ct direction original ct label ${LABEL.toVeth}`];

const OWN_RETURN = `${RETURNING[0]} ${setMark(HOST_MARK.veth)}`;

/** Before all other programs' chains, and after them. */
export const FIRST = -450;
export const LAST = 450;

export const hook = (type: string, name: string, priority: number): string =>
  `type ${type} hook ${name} priority ${priority}; policy accept;`;

/** The owner's `raw` rules come before this priority, and connection tracking after it. */
const AFTER_RAW = -201;

/**
 * In a zone of their own, a peer's packets cannot take over a connection of the host's that has the same addresses. If a `raw` rule
 * of the owner has chosen a helper, the kernel ignores the zone. The connections that the helper expects must then have none either.
 * A connection that changed its zone would be reset. The first zone that a packet gets counts, so it is enough if one of the two
 * tables with these chains remembers the connection.
 */
const ZONELESS_RULES = FAMILIES.flatMap((family) => {
  const { ip } = FAMILY[family];
  const [pair, flow] = [`${ip} saddr . ${ip} daddr`, `${ip} saddr . ${ip} daddr . tcp sport . tcp dport`];
  return [
    `${flow} @zoneless${family} ct zone set 0`,
    `tcp flags & (syn | ack) == syn ${pair} @helped${family} ct zone set 0`,
  ];
});

export const RETURN_PATH_SETS: readonly NftSet[] = FAMILIES.flatMap((family) => {
  const pair = `${FAMILY[family].type} . ${FAMILY[family].type}`;
  return [
    setOf(`helped${family}`, `${pair}; ${expiring("1m")}`, []),
    setOf(`zoneless${family}`, `${pair} . inet_service . inet_service; ${expiring("1d")}`, []),
  ];
});

export const RETURN_PATH_CHAINS: readonly Chain[] = [
  {
    name: "veth_arrived",
    rules: [hook("filter", "prerouting", FIRST), `iifname ${VETH_NAME} ${setMark(HOST_MARK.veth)}`],
  },
  {
    name: "veth_zoneless",
    rules: [hook("filter", "prerouting", AFTER_RAW - 1), `iifname != ${VETH_NAME} return`, ...ZONELESS_RULES],
  },
  {
    name: "veth_zone",
    rules: [hook("filter", "prerouting", AFTER_RAW), `iifname ${VETH_NAME} ct original zone set ${VETH_ZONE}`],
  },
  // A masqueraded client must not take over a connection that has the same addresses, but does not lead to it.
  { name: "veth_masqueraded_reply", rules: [`ct label ${LABEL.captured} return`, "drop"] },
  {
    name: "veth_return",
    rules: [
      hook("filter", "prerouting", LAST),
      `iifname ${VETH_NAME} ct direction original ct label set ${LABEL.fromVeth}`,
      ...FAMILIES.flatMap((family) => {
        const { ip, nf } = FAMILY[family];
        const isZoneless = `iifname ${VETH_NAME} ct direction original ct original zone 0`;
        const flow = [`${ip} saddr`, `${ip} daddr`, "proto-src", "proto-dst"].map((field) => `ct original ${field}`);
        return [
          `${isZoneless} update @helped${family} { ${ip} saddr . ${ip} daddr }`,
          `${isZoneless} meta nfproto ${nf} meta l4proto tcp update @zoneless${family} { ${flow.join(" . ")} }`,
        ];
      }),
      `iifname ${VETH_NAME} ct direction reply ether saddr ${VETH.masqueraded.mac} jump veth_masqueraded_reply`,
      `iifname ${VETH_NAME} ${IS_FIRST} ether saddr ${VETH.masqueraded.mac} ct label set ${MASQUERADE_LABEL}`,
      ...RETURNING.flatMap((packets) => [
        `${packets} iifname ${VETH_NAME} ${setMark(HOST_MARK.hairpin)} accept`,
        `${packets} ${setMark(HOST_MARK.veth)} accept`,
      ]),
    ],
  },
  // NAT routes the packet anew, and drops it if the host has no route to the client.
  { name: "veth_own_before_nat", rules: [hook("route", "output", -110), OWN_RETURN] },
  { name: "veth_own_return", rules: [hook("route", "output", LAST), OWN_RETURN] },
  { name: "veth_delivered", rules: [hook("filter", "input", FIRST), CLEAR_MARK] },
  { name: "veth_forwarded", rules: [hook("filter", "forward", FIRST), CLEAR_MARK] },
  {
    name: "veth_routed",
    rules: [
      hook("filter", "postrouting", FIRST),
      CLEAR_MARK,
      ...RETURNING.map((packets) => `${packets} oifname != ${VETH_NAME} drop`),
    ],
  },
  {
    // After the host's own source NAT, which wins.
    name: "veth_masquerade",
    rules: [
      hook("nat", "postrouting", 110),
      // At a hub, the next service needs the client's address. Without ports, the two legs need different addresses.
      `oifname ${VETH_NAME} meta l4proto { tcp, udp, icmp, ${ICMPV6} } accept`,
      `ct label ${MASQUERADE_LABEL} masquerade`,
    ],
  },
  {
    // A server on the host needs a route to its client, and the host may have none to the real one.
    name: "veth_to_host",
    rules: [
      hook("nat", "input", 110),
      ...FAMILIES.map(
        (family) =>
          `ct label ${MASQUERADE_LABEL} meta l4proto tcp snat ${FAMILY[family].ip} to ${INNER_ADDRESS[family]}`,
      ),
    ],
  },
];

/**
 * The host's table leads a server's answer from another port to its client, if it has seen the request. If it was flushed meanwhile,
 * the answer would take the default route. This chain drops such an answer, and the client asks again.
 */
const ANSWER_GUARD: { readonly set: NftSet; readonly chain: Chain } = {
  set: setOf("requests", `${REQUEST_TYPE}; ${REQUEST_EXPIRY}`, []),
  chain: {
    name: "answer_guard",
    rules: [
      hook("filter", "postrouting", LAST),
      `oifname { ${VETH_NAME}, "lo" } return`,
      `iifname "${DEVICE_LINK}" return`,
      "ct state != new return",
      `meta l4proto udp ct label ${LABEL.fromVeth} update @requests { ${REQUEST_KEY} } return`,
      `meta l4proto udp ${ANSWER_KEY} @requests drop`,
    ],
  },
};

/**
 * What an exit keeps in a table that outlasts a firewall's reload. Undefined if the host is no exit. Only services get the guard,
 * which drops for two minutes after a request, whatever the plan says by then. The host captures all packets to the clients of rules anyway.
 */
export function keptReturnPath(legs: readonly Leg[]): TableParts | undefined {
  const exits = legs.filter(({ role }) => role === "exit");
  if (exits.length === 0) return undefined;
  if (exits.every(({ byRules }) => byRules)) return { sets: RETURN_PATH_SETS, chains: RETURN_PATH_CHAINS };
  return { sets: [...RETURN_PATH_SETS, ANSWER_GUARD.set], chains: [...RETURN_PATH_CHAINS, ANSWER_GUARD.chain] };
}
