import { overlaps } from "@arctic/core/match";
import { type Cidr, formatCidr, isInCidr, outermost, parseAddress } from "../../../base/addresses/cidr.ts";
import type { RouteTable } from "../../contract/route-table.ts";
import type { HostInfo } from "../../desired/host-info.ts";
import { connectedNetworksOf } from "../../desired/host-links.ts";

/** Finds the LANs in which this host is not the router, but stands beside it. Pure. */

/** A subnet of the host, and the router in it through which the host reaches the internet. */
export interface LanRouter {
  readonly link: string;
  readonly subnet: Cidr;
  readonly address: string;
  /** The subnets whose requests it may pass on: its own, and the host's other subnets, such as a second VLAN. */
  readonly clients: readonly Cidr[];
}

const isLinkLocal = (text: string): boolean => /^(fe80:|169\.254\.)/.test(text);

/** Returns the router of each subnet that may have clients: a subnet of a network, or any subnet if a service begins here. */
export function lanRoutersOf(table: RouteTable, { links, routes }: Pick<HostInfo, "links" | "routes">): LanRouter[] {
  const defaults = routes.filter(({ network }) => network.prefix === 0);
  const hasClients = (subnet: Cidr): boolean =>
    table.unfilteredEntries.length > 0 || table.networks.some(({ real }) => overlaps(real, subnet));
  const subnets = connectedNetworksOf(links).filter(
    ({ network }) => !isLinkLocal(formatCidr(network)) && hasClients(network),
  );
  const routers = subnets.flatMap(({ link, network: subnet }) => {
    const isInSubnet = (text: string): boolean => {
      const address = parseAddress(text);
      return address?.family === subnet.family && (isLinkLocal(text) ? subnet.family === 6 : isInCidr(subnet, address));
    };
    const address = defaults.flatMap(({ gateways }) => gateways?.[link.name] ?? []).find(isInSubnet);
    return address === undefined ? [] : [{ link: link.name, subnet, address }];
  });
  const bySubnet = Map.groupBy(routers, ({ subnet }) => formatCidr(subnet));
  const others = subnets
    .map(({ network }) => network)
    .filter((one) => !bySubnet.has(formatCidr(one)) && table.networks.some(({ real }) => overlaps(real, one)));
  return [...bySubnet.values()]
    .flatMap((alike) => alike.slice(0, 1))
    .map((router, _, all) => {
      const { family } = router.subnet;
      const isFirst = all.find(({ subnet }) => subnet.family === family) === router;
      return {
        ...router,
        clients: [router.subnet, ...outermost(others.filter((one) => isFirst && one.family === family))],
      };
    });
}
