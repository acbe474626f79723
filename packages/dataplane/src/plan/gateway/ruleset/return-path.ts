import { HOST_MARK, HOST_MARK_BIT, HOST_MARK_MASK, LABEL, markText, VETH_ZONE } from "../../desired/mark.ts";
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
const CLEAR_MARK = `meta mark & ${markText(HOST_MARK_BIT)} != 0 meta mark & ${markText(HOST_MARK_MASK)} { ${OUR_MARKS.join(", ")} } meta mark set meta mark & ${FOREIGN_BITS}`;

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

const FROM_VETH = `iifname ${VETH_NAME}`;
const SET_ZONE = `ct original zone set ${VETH_ZONE}`;

const REQUEST_RULES = [
  // A masqueraded client must not take over a connection that has the same addresses but does not lead to that client.
  `ct direction reply ether saddr ${VETH.masqueraded.mac} ct label ! ${LABEL.captured} drop`,
  "ct direction reply return",
  `${IS_FIRST} ether saddr ${VETH.masqueraded.mac} ct label set ${LABEL.masqueraded}`,
  `ct label ! ${LABEL.fromVeth} ct label set ${LABEL.fromVeth}`,
  "ct original zone != 0 return",
  ...FAMILIES.flatMap((family) => {
    const { ip, nf } = FAMILY[family];
    const flow = [`${ip} saddr`, `${ip} daddr`, "proto-src", "proto-dst"].map((field) => `ct original ${field}`);
    return [
      `ct original zone 0 update @helped${family} { ${ip} saddr . ${ip} daddr }`,
      `meta nfproto ${nf} meta l4proto tcp update @zoneless${family} { ${flow.join(" . ")} }`,
    ];
  }),
];

const OWN_RETURN = [`${RETURNING[0]} ${setMark(HOST_MARK.veth)}`];

/** The steps that route forwarded replies by their labels. */
const MARKING_STEPS: readonly Chain[] = [
  step("veth_arrived", [`${FROM_VETH} ${setMark(HOST_MARK.veth)}`]),
  step("veth_request", REQUEST_RULES, FROM_VETH),
  step(
    "veth_return",
    [`iifname != ${VETH_NAME} ${setMark(HOST_MARK.veth)} return`, setMark(HOST_MARK.hairpin)],
    ...RETURNING,
  ),
  step("clear_marks", [CLEAR_MARK]),
  step(
    "veth_routed",
    RETURNING.map((packets) => `${packets} oifname != ${VETH_NAME} drop`),
  ),
];

const COMMON_STEPS: readonly Chain[] = [
  step("veth_own_return", OWN_RETURN),
  step(
    "veth_masquerade",
    // Do not masquerade at a hub, because the next service needs the client's address. Protocols without ports are the
    // exception: their two legs need different addresses.
    [`oifname ${VETH_NAME} meta l4proto { tcp, udp, icmp, ${ICMPV6} } return`, "masquerade"],
    `ct label ${LABEL.masqueraded}`,
  ),
];

export const RETURN_PATH: TableParts = {
  sets: SETS,
  chains: [step("veth_zone", [...ZONELESS_RULES, SET_ZONE], FROM_VETH), ...MARKING_STEPS, ...COMMON_STEPS],
};

export const SERVICE_OWN_RETURN: TableParts = { sets: [], chains: [step("service_own_return", OWN_RETURN)] };

/**
 * The copy in the table that survives a flush. While the main table exists, its mark leaves the zone to it.
 * @param marksReplies whether the host's routes alone would not lead all forwarded replies into the veth.
 */
export function keptReturnPath(marksReplies: boolean): TableParts {
  const hasMainTable = `meta mark & ${markText(HOST_MARK_MASK)} == ${markText(HOST_MARK.veth)}`;
  const chains = [
    step("veth_zone", [...ZONELESS_RULES, `${hasMainTable} return`, SET_ZONE], FROM_VETH),
    ...(marksReplies ? MARKING_STEPS : [step("veth_first", REQUEST_RULES, FROM_VETH)]),
    ...COMMON_STEPS,
  ];
  return { sets: SETS, chains };
}
