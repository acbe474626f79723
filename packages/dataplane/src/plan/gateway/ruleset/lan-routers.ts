import { contains, overlaps } from "@arctic/core/match";
import { type Cidr, formatCidr, outermost, parseCidr } from "../../../base/addresses/cidr.ts";
import { joinsNetworks } from "../../contract/legs.ts";
import type { OwnNetwork, RouteTable } from "../../contract/route-table.ts";
import type { HostInfo } from "../../desired/host-info.ts";
import { HOST_MARK, LABEL } from "../../desired/mark.ts";
import { joinedParts, type TableParts } from "../../nftables/nft.ts";
import { expiring, FAMILIES, FAMILY, ICMPV6, IS_FIRST, setOf } from "../../nftables/nft-objects.ts";
import type { LanRouter } from "../routing/lan-routers.ts";
import { DEVICE_NAME, OUR_LINKS, setMark } from "./expressions.ts";
import { step } from "./stages.ts";

/**
 * The host's chains for a LAN in which it stands beside the router. A stateful firewall on that router drops a
 * connection of which it sees only one direction, so a reply goes back through the router if its request came from there.
 */

/** The machines that requests from other sites were delivered to, with a count of those packets. */
export const askedSet = (family: 4 | 6): string => `lan_asked${family}`;
/** The machines that have answered such a request. */
export const answeredSet = (family: 4 | 6): string => `lan_answered${family}`;

/** A router's LAN whose servers see the clients' addresses, and so need a route back to this host. */
export interface RoutedLan extends LanRouter {
  readonly network: OwnNetwork;
}

export function routedLansOf(table: RouteTable, routers: readonly LanRouter[]): RoutedLan[] {
  if (routers.length === 0) return [];
  const unmasqueraded = table
    .legsBy("exit")
    .filter((leg) => joinsNetworks(leg) && leg.fullyTransparent)
    .flatMap(({ routes }) => routes.flatMap(({ dest_cidr = "" }) => parseCidr(dest_cidr) ?? []));
  const { devices } = table.access ?? {};
  const isRouted = ({ real, seen }: OwnNetwork): boolean =>
    unmasqueraded.some((one) => contains(one, seen)) || devices?.masqueraded.includes(formatCidr(real)) === false;
  return routers.flatMap((router) =>
    table.networks
      .filter((network) => overlaps(network.real, router.subnet) && isRouted(network))
      .map((network) => ({ ...router, network })),
  );
}

export function lanRouterParts(routers: readonly LanRouter[], lans: readonly RoutedLan[], host: HostInfo): TableParts {
  return joinedParts([
    ...(routers.length === 0 ? [] : [replyParts(routers, host)]),
    ...(lans.length === 0 ? [] : [answerWatch(lans)]),
  ]);
}

/**
 * A request has come through the router if it has the router's MAC address as its source. The neighbour table has that
 * address. A router with a virtual address (VRRP, CARP) sends from another one, which the packets from the internet show.
 */
function replyParts(routers: readonly LanRouter[], { routes, routerMacs = [] }: HostInfo): TableParts {
  const learning = routers.map(({ link, subnet: { family } }) => {
    const near = routes.filter(
      ({ network, links }) => network.family === family && network.prefix > 0 && links.includes(link),
    );
    const known = outermost(near.map(({ network }) => network)).map(formatCidr);
    const isFar = known.length === 0 ? [] : [`${FAMILY[family].ip} saddr != { ${known.join(", ")} }`];
    return [`iifname "${link}"`, ...isFar, "ct state established update @routers { ether saddr }"].join(" ");
  });
  const fromRouter = ["@routers", ...routerMacs].map((macs) => `ether saddr ${macs}`);
  return {
    sets: [setOf("routers", `ether_addr; ${expiring("10m")}`, [])],
    chains: [
      step("router_seen", [...new Set(learning)]),
      { name: "router_first", rules: fromRouter.map((match) => `${match} ct label set ${LABEL.viaRouter}`) },
      // A client that follows the router's ICMP redirect sends its later packets here directly.
      {
        name: "router_later",
        rules: [...fromRouter.map((match) => `${match} return`), `ct label set ${LABEL.pastRouter}`],
      },
      step(
        "router_request",
        [
          `ct label ${LABEL.viaRouter} goto router_later`,
          ...routers
            .flatMap(({ clients }) => clients)
            .map((subnet) => `${IS_FIRST} ${FAMILY[subnet.family].ip} saddr ${formatCidr(subnet)} goto router_first`),
        ],
        "ct direction original",
      ),
      // ICMP errors take the direct path, because the router may have no route back to their source.
      step("router_return", [
        ...[OUR_LINKS, DEVICE_NAME].map(
          (links) =>
            `ct label ${LABEL.viaRouter} ct label ! ${LABEL.pastRouter} ct direction reply ct state established iifname ${links} ${setMark(HOST_MARK.router)}`,
        ),
      ]),
    ],
  };
}

/**
 * Records which machines are asked and which answer, so that the data plane can report a LAN whose replies do not
 * return. UDP proves nothing, because a stateful router takes its replies for new flows. Nor does the router itself.
 */
function answerWatch(lans: readonly RoutedLan[]): TableParts {
  const ignored = ["ct status snat return", `meta l4proto != { tcp, icmp, ${ICMPV6} } return`];
  const machines = (side: "saddr" | "daddr", record: (family: 4 | 6, field: string) => string): string[] =>
    lans.map(({ subnet, address, network }) => {
      const field = `${FAMILY[subnet.family].ip} ${side}`;
      const within: Cidr = contains(subnet, network.real) ? network.real : subnet;
      return `${field} ${formatCidr(within)} ${field} != ${address} ${record(subnet.family, field)}`;
    });
  const between = (side: "iifname" | "oifname") => `${side} != ${OUR_LINKS} ${side} != ${DEVICE_NAME} return`;
  return {
    sets: FAMILIES.flatMap((family) => [
      setOf(askedSet(family), `${FAMILY[family].type}; ${expiring("10m")}`, []),
      setOf(answeredSet(family), `${FAMILY[family].type}; ${expiring("1h")}`, []),
    ]),
    chains: [
      step(
        "lan_asked",
        [
          between("iifname"),
          ...ignored,
          ...machines("daddr", (family, field) => `update @${askedSet(family)} { ${field} counter }`),
        ],
        "ct state new",
      ),
      step(
        "lan_answered",
        [
          between("oifname"),
          ...ignored,
          ...machines("saddr", (family, field) => `ct state established update @${answeredSet(family)} { ${field} }`),
        ],
        "ct direction reply",
      ),
    ],
  };
}
