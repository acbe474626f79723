import { contains } from "@arctic/core/match";
import { type Cidr, formatAddress, formatCidr, Prefixes } from "../../../base/addresses/cidr.ts";
import type { HostRoute } from "../../desired/host-info.ts";
import type { TableParts } from "../../nftables/nft.ts";
import { addressIn, FAMILIES, FAMILY, keyExpression, setOf } from "../../nftables/nft-objects.ts";
import type { OpenedLinks } from "../routing/forwarding.ts";
import { longestFirst, returnBy } from "../routing/route-lookups.ts";
import { DEVICE_NAME, LEAVES, linkSet, OUR_LINKS, VETH_NAME } from "./expressions.ts";
import { step } from "./stages.ts";

/**
 * Refuses three kinds of forwarded packets: packets in a routing loop, packets to a LAN that the host has lost, and
 * packets that the host forwards only because Arctic has enabled forwarding. A lost LAN gets no reset, because its route
 * may return.
 */

export interface ForwardChecks {
  /** The interfaces of services. */
  readonly serviceLinks: readonly string[];
  readonly openedLinks: OpenedLinks;
  /** The host's networks that Arctic delivers packets into. */
  readonly exitNetworks: readonly Cidr[];
  readonly routes: readonly HostRoute[];
  /** The routes into `exitNetworks`, including lost routes that may return. */
  readonly expectedRoutes: readonly HostRoute[];
  /** The networks of the interfaces without a peer on them. */
  readonly lans: readonly Cidr[];
  readonly hasDevices: boolean;
}

/** The name of the set of destinations whose packets were recently in a routing loop. */
export const routingLoopSet = (family: 4 | 6): string => `routing_loop${family}`;

/** The packets with which the kernel refuses another packet. */
const ERRORS = [
  "icmp type { destination-unreachable, time-exceeded, parameter-problem }",
  "icmpv6 type { destination-unreachable, packet-too-big, time-exceeded, parameter-problem }",
  "tcp flags & rst == rst",
];

export function forwardCheckParts({
  serviceLinks,
  openedLinks,
  exitNetworks,
  routes,
  expectedRoutes,
  lans,
  hasDevices,
}: ForwardChecks): TableParts {
  const remembered = new Prefixes(exitNetworks);
  const routed = new Set(routes.map(({ network }) => formatCidr(network)));
  const lost = expectedRoutes.filter(({ network }) => !routed.has(formatCidr(network)));
  const inside = [...routes, ...lost].filter(
    ({ network, selectors }) => selectors?.length !== 0 && remembered.longestAround(network) !== undefined,
  );
  const byLength = Map.groupBy(exitNetworks, ({ family, prefix }) => `${family} ${prefix}`);
  const refusals = [...byLength.values()].map((networks) => ({
    rank: networks[0]?.prefix ?? 0,
    rule: `${addressIn("daddr", networks).join()} goto lost_network`,
  }));
  const closed = FAMILIES.flatMap((family) => {
    const isAll = family === 6 && openedLinks.areAll6;
    const links = isAll ? `!= ${OUR_LINKS}` : linkSet(openedLinks[family]);
    return isAll || openedLinks[family].length > 0 ? [`meta nfproto ${FAMILY[family].nf} iifname ${links} drop`] : [];
  });
  const senders = hasDevices ? [OUR_LINKS, DEVICE_NAME] : [OUR_LINKS];
  const chains = [
    {
      name: "routing_loop",
      rules: [
        ...FAMILIES.map((family) => `update @${routingLoopSet(family)} { ${FAMILY[family].ip} daddr }`),
        "meta l4proto tcp reject with tcp reset",
        "reject with icmpx type host-unreachable",
      ],
    },
    // A packet from the host's own LAN is in a routing loop if it returns from a service and would enter a service again.
    step(
      "routing_loops",
      addressIn("saddr", lans).map((match) => `${match} goto routing_loop`),
      `ct state new iifname ${VETH_NAME} oifname ${VETH_NAME}`,
    ),
    // Drop other packets silently: an ICMP error to a server in the lost network would also follow the default route,
    // and it quotes the packet.
    {
      name: "lost_network",
      rules: [...senders.map((link) => `iifname ${link} reject with icmpx type host-unreachable`), "drop"],
    },
    {
      name: "to_exit_networks",
      rules: longestFirst([...returnBy(inside, ({ network }) => network.prefix + 0.5), ...refusals]),
    },
    // The host's own errors about a packet from a lost network would follow the default route too.
    step(
      "own_errors",
      ERRORS.map((match) => `${match} ${LEAVES} jump to_exit_networks`),
    ),
    step(
      "forwarded",
      [
        `iifname ${OUR_LINKS} goto to_exit_networks`,
        ...(hasDevices ? [`iifname ${DEVICE_NAME} jump to_exit_networks`] : []),
        ...(serviceLinks.length === 0 ? [] : [`iifname ${linkSet(serviceLinks)} drop`]),
        // If the host loses its address in a LAN, the servers' replies to that address would follow the default route.
        ...withinOne(exitNetworks, lans).map((match) => `${match} jump to_exit_networks`),
        ...(closed.length === 0 ? [] : [`oifname ${DEVICE_NAME} return`]),
        ...closed,
      ],
      `oifname != ${OUR_LINKS}`,
    ),
  ];
  const sets = FAMILIES.map((family) =>
    setOf(routingLoopSet(family), `${FAMILY[family].type}; size 8; flags dynamic,timeout; timeout 10m`, []),
  );
  return { sets, chains };
}

/**
 * Matches packets whose source and destination lie in the same network. Ignores networks that enclose one of the LANs.
 */
function withinOne(networks: readonly Cidr[], lans: readonly Cidr[]): string[] {
  const innermost = networks.filter((one) => !lans.some((lan) => one.prefix < lan.prefix && contains(one, lan)));
  return [...Map.groupBy(innermost, ({ family, prefix }) => `${family} ${prefix}`).values()].flatMap((alike) => {
    const [{ family, prefix } = { family: 4, prefix: 0 } as const] = alike;
    const pairs = alike.map(({ network }) => formatAddress({ family, value: network })).map((one) => `${one} . ${one}`);
    return `${keyExpression({ family, sourceLength: prefix, destinationLength: prefix })} { ${pairs.join(", ")} }`;
  });
}
