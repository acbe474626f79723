import { overlaps } from "@arctic/core/match";
import { type Cidr, formatCidr, isInCidr, parseAddress } from "../../../base/addresses/cidr.ts";
import type { RouteTable } from "../../contract/route-table.ts";
import type { HostInfo } from "../../desired/host-info.ts";
import { connectedNetworksOf } from "../../desired/host-links.ts";

/** Finds the LANs in which this host is not the router, but stands beside it. Pure. */

/** A subnet of the host, and the router in it through which the host reaches the internet. */
export interface LanRouter {
  readonly link: string;
  readonly subnet: Cidr;
  readonly address: string;
}

const isLinkLocal = (text: string): boolean => /^(fe80:|169\.254\.)/.test(text);

/** Returns the router of each subnet that may have clients: a subnet of a network, or any subnet if a service begins here. */
export function lanRoutersOf(table: RouteTable, { links, routes }: Pick<HostInfo, "links" | "routes">): LanRouter[] {
  const defaults = routes.filter(({ network }) => network.prefix === 0);
  const hasClients = (subnet: Cidr): boolean =>
    table.unfilteredEntries.length > 0 || table.networks.some(({ real }) => overlaps(real, subnet));
  const routers = connectedNetworksOf(links).flatMap(({ link, network: subnet }): LanRouter[] => {
    if (isLinkLocal(formatCidr(subnet)) || !hasClients(subnet)) return [];
    const isInSubnet = (text: string): boolean => {
      const address = parseAddress(text);
      return address?.family === subnet.family && (isLinkLocal(text) ? subnet.family === 6 : isInCidr(subnet, address));
    };
    const address = defaults.flatMap(({ gateways }) => gateways?.[link.name] ?? []).find(isInSubnet);
    return address === undefined ? [] : [{ link: link.name, subnet, address }];
  });
  const bySubnet = Map.groupBy(routers, ({ subnet }) => formatCidr(subnet));
  return [...bySubnet.values()].flatMap((alike) => alike.slice(0, 1));
}
