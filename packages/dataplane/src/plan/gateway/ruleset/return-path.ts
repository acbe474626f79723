import { HOST_MARK, HOST_MARK_MASK, LABEL, markText, VETH_ZONE } from "../../desired/mark.ts";
import { VETH } from "../../desired/veth.ts";
import type { TableParts } from "../../nftables/nft.ts";
import {
  type Chain,
  expiring,
  FAMILIES,
  FAMILY,
  ICMPV6,
  IS_FIRST,
  type NftSet,
  setOf,
} from "../../nftables/nft-objects.ts";
import { FOREIGN_BITS, setMark, VETH_NAME } from "./expressions.ts";
import { step } from "./stages.ts";

/**
 * The return path: the host's chains that send a connection's replies into the veth if the connection came from there.
 * An exit therefore needs no routes to its clients, and its firewall sees their real addresses. These chains do not
 * depend on the plan.
 */

const OUR_MARKS = Object.values(HOST_MARK).map(markText);
const CLEAR_MARK = `meta mark & ${markText(HOST_MARK_MASK)} { ${OUR_MARKS.join(", ")} } meta mark set meta mark & ${FOREIGN_BITS}`;

/** The packets that must go into the veth. */
const RETURNING = [`ct direction reply ct label ${LABEL.fromVeth}`, `ct direction original ct label ${LABEL.toVeth}`];

/**
 * The exceptions to the veth's conntrack zone. That zone keeps a peer's packets from taking over a host connection with
 * the same addresses.
 *
 * If one of the owner's `raw` rules has chosen a conntrack helper, the kernel ignores the zone. The connections that
 * the helper expects must then have no zone either. A connection that changed its zone would be reset. The first zone
 * assigned to a packet wins, so only one of the two tables with these chains has to remember the connection.
 */
const ZONELESS_RULES = FAMILIES.flatMap((family) => {
  const { ip } = FAMILY[family];
  const pair = `${ip} saddr . ${ip} daddr`;
  const flow = `${pair} . tcp sport . tcp dport`;
  return [
    `${flow} @zoneless${family} ct zone set 0`,
    `tcp flags & (syn | ack) == syn ${pair} @helped${family} ct zone set 0`,
  ];
});

const SETS: readonly NftSet[] = FAMILIES.flatMap((family) => {
  const pair = `${FAMILY[family].type} . ${FAMILY[family].type}`;
  return [
    setOf(`helped${family}`, `${pair}; ${expiring("1m")}`, []),
    setOf(`zoneless${family}`, `${pair} . inet_service . inet_service; ${expiring("1d")}`, []),
  ];
});

const CHAINS: readonly Chain[] = [
  step("veth_arrived", [`iifname ${VETH_NAME} ${setMark(HOST_MARK.veth)}`]),
  step("veth_zoneless", [`iifname != ${VETH_NAME} return`, ...ZONELESS_RULES]),
  step("veth_zone", [`iifname ${VETH_NAME} ct original zone set ${VETH_ZONE}`]),
  // A masqueraded client must not take over a connection that has the same addresses but does not lead to that client.
  { name: "veth_masqueraded_reply", rules: [`ct label ${LABEL.captured} return`, "drop"] },
  step("veth_request", [
    `iifname != ${VETH_NAME} return`,
    `ct direction original ct label set ${LABEL.fromVeth}`,
    ...FAMILIES.flatMap((family) => {
      const { ip, nf } = FAMILY[family];
      const isZoneless = "ct direction original ct original zone 0";
      const flow = [`${ip} saddr`, `${ip} daddr`, "proto-src", "proto-dst"].map((field) => `ct original ${field}`);
      return [
        `${isZoneless} update @helped${family} { ${ip} saddr . ${ip} daddr }`,
        `${isZoneless} meta nfproto ${nf} meta l4proto tcp update @zoneless${family} { ${flow.join(" . ")} }`,
      ];
    }),
    `ct direction reply ether saddr ${VETH.masqueraded.mac} jump veth_masqueraded_reply`,
    `${IS_FIRST} ether saddr ${VETH.masqueraded.mac} ct label set ${LABEL.masqueraded}`,
  ]),
  {
    name: "into_veth",
    rules: [`iifname != ${VETH_NAME} ${setMark(HOST_MARK.veth)} return`, setMark(HOST_MARK.hairpin)],
  },
  step(
    "veth_return",
    RETURNING.map((packets) => `${packets} goto into_veth`),
  ),
  step("veth_own_return", [`${RETURNING[0]} ${setMark(HOST_MARK.veth)}`]),
  step("clear_marks", [CLEAR_MARK]),
  step(
    "veth_routed",
    RETURNING.map((packets) => `${packets} oifname != ${VETH_NAME} drop`),
  ),
  step("veth_masquerade", [
    // Do not masquerade at a hub, because the next service needs the client's address. Protocols without ports are the
    // exception: their two legs need different addresses.
    `oifname ${VETH_NAME} meta l4proto { tcp, udp, icmp, ${ICMPV6} } return`,
    `ct label ${LABEL.masqueraded} masquerade`,
  ]),
];

export const RETURN_PATH: TableParts = { sets: SETS, chains: CHAINS };
