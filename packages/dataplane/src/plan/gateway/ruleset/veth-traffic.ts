import { HOST_MARK, LABEL } from "../../desired/mark.ts";
import { SERVICE_LINK_PREFIX, TRACE_PAYLOAD } from "../../desired/names.ts";
import type { TableParts } from "../../nftables/nft.ts";
import {
  addressIn,
  type Chain,
  expiring,
  FAMILIES,
  FAMILY,
  ICMPV6,
  IS_FIRST,
  setOf,
} from "../../nftables/nft-objects.ts";
import type { Captures } from "../routing/captures.ts";
import type { Lookup } from "../routing/route-lookups.ts";
import { betweenSites, keepSource, linkSet, OUR_LINKS, setMark, VETH_NAME } from "./expressions.ts";
import { step } from "./stages.ts";

/** The steps that every gateway has for the packets that enter and leave the veth, and for the flows that must stay out of it. */
export function vethTrafficParts(
  captures: Captures,
  lookups: readonly Lookup[],
  serviceLinks: readonly string[],
): TableParts {
  return {
    sets: FAMILIES.map((family) => setOf(`servers${family}`, `${FAMILY[family].type}; ${expiring("1h")}`, [])),
    chains: [...outsideSteps(captures), keepSourceStep(lookups, serviceLinks), ...VETH_CHAINS, ...TRACE_STEPS],
  };
}

/**
 * Sends the replies of a connection that arrived through another interface back that way, as port forwards require.
 * This does not apply to connections between two networks.
 */
function outsideSteps({ routes }: Captures): Chain[] {
  const fromDestinations = addressIn(
    "saddr",
    routes.map(({ destination }) => destination),
  );
  const isAnswer = `ct direction reply ct label ${LABEL.outside} meta mark 0`;
  const notBetweenSites = FAMILIES.map((family) => `${betweenSites(family)} return`);
  return [
    { name: "outside_answer", rules: [...notBetweenSites, setMark(HOST_MARK.ordinary)] },
    step(
      "outside",
      [
        `${isAnswer} iifname != ${OUR_LINKS} goto outside_answer`,
        "ct state != new return",
        ...notBetweenSites,
        // Such a packet comes from the network's other gateway. The host's ICMP error about it has the uplink's address.
        ...FAMILIES.map((family) => `${betweenSites(family, "daddr")} return`),
        ...fromDestinations.map(
          (match) => `iifname != ${OUR_LINKS} iifname != "lo" ${match} ct label set ${LABEL.outside}`,
        ),
      ],
      `ct direction reply ct label ${LABEL.outside}`,
      IS_FIRST,
    ),
    step("own_outside", [`${isAnswer} jump outside_answer`]),
  ];
}

/**
 * Keeps the real source of packets that a service matches by source or by interface. Docker, for example, masquerades
 * on every interface.
 */
function keepSourceStep(lookups: readonly Lookup[], serviceLinks: readonly string[]): Chain {
  return step(
    "keep_source",
    [
      ...lookups.filter(({ hasSource }) => hasSource).map(({ family, match }) => `${match} ${keepSource(family)}`),
      ...(serviceLinks.length === 0
        ? []
        : FAMILIES.map((family) => `iifname ${linkSet(serviceLinks)} ${keepSource(family)}`)),
    ],
    `oifname ${VETH_NAME}`,
  );
}

const VETH_CHAINS: readonly Chain[] = [
  step("own_source_forged", [
    `iifname ${OUR_LINKS} ct state new,invalid,untracked meta nfproto ipv4 fib saddr type local drop`,
  ]),
  // These labels later identify the flows that are older than their route.
  step("entering_veth", [
    `${IS_FIRST} oifname ${OUR_LINKS} iifname "${SERVICE_LINK_PREFIX}*" ct label set ${LABEL.ofInterface}`,
    `${IS_FIRST} oifname ${OUR_LINKS} ct label set ${LABEL.captured}`,
  ]),
  {
    name: "unknown_server",
    rules: [...FAMILIES.map((family) => `${FAMILY[family].ip} saddr @servers${family} return`), "drop"],
  },
  // Drop resets from unknown servers. Pegasus resets any segment that belongs to no connection, and a scanner would
  // take that reset for a machine that may not exist.
  step(
    "tcp_answers",
    [
      ...FAMILIES.map(
        (family) => `tcp flags & (syn | ack) == syn | ack update @servers${family} { ${FAMILY[family].ip} saddr }`,
      ),
      // After a reboot, Pegasus sends such an ACK to each end of a lost connection. The reset that follows must pass.
      ...FAMILIES.map(
        (family) => `tcp flags == ack tcp window 0 update @servers${family} { ${FAMILY[family].ip} saddr }`,
      ),
      "tcp flags & rst == rst ct state invalid goto unknown_server",
      "tcp flags & (rst | ack) == rst ct direction reply ct status & assured == 0 goto unknown_server",
    ],
    ...["tcp flags & (syn | rst) != 0", "tcp window 0 tcp flags == ack"].map(
      (match) => `iifname ${VETH_NAME} ${match}`,
    ),
  ),
];

export const IS_TRACE = `meta l4proto { icmp, ${ICMPV6} } @th,64,64 0x${TRACE_PAYLOAD}`;

/**
 * Drops the replies to a trace's ping, which would follow the default route towards the client. A late reply has no
 * conntrack entry, so it is matched by its payload.
 */
const TRACE_STEPS: readonly Chain[] = [
  step("trace_sent", [`${IS_TRACE} ct label set ${LABEL.traced}`]),
  step("trace_answered", [`ct direction reply ct label ${LABEL.traced} drop`, `ct state invalid ${IS_TRACE} drop`]),
];
