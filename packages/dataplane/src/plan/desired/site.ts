import { contains, overlaps } from "@arctic/core/match";
import {
  type Cidr,
  formatAddress,
  formatCidr,
  type IpAddress,
  isInCidr,
  outermost,
} from "../../base/addresses/cidr.ts";
import type { SiteReport } from "../contract/gateway-report.ts";
import type { RouteTable } from "../contract/route-table.ts";
import { type HostConfig, type HostInfo, type HostRoute, uplinksOf } from "./host-info.ts";
import { addressesOn, connectedNetworksOf, isContainerLink, isForeignLink, isTunnelLink } from "./host-links.ts";
import { DEVICE_LINK } from "./names.ts";

/** Determines which of the host's interfaces lead into its site, and which lead out of it. */

type Host = Pick<HostInfo, "links" | "routes">;
type Networks = Pick<RouteTable, "networks"> & Partial<Pick<RouteTable, "access">>;

/**
 * The interfaces that have a default route, and no address in any of the host's own networks. A one-armed host has
 * none.
 */
export function outwardLinks({ networks }: Networks, host: Host): ReadonlySet<string> {
  const isAtSite = (address: IpAddress): boolean => networks.some(({ real }) => isInCidr(real, address));
  const inward = new Set(host.links.filter((link) => addressesOn(link).some(isAtSite)).map(({ name }) => name));
  return new Set([...uplinksOf(host)].filter((name) => !inward.has(name)));
}

export const leadsOutward = ({ links }: HostRoute, outward: ReadonlySet<string>): boolean =>
  links.length > 0 && links.every((link) => outward.has(link));

/**
 * The host's networks whose traffic a default route would send out of the site. Empty for a host without another LAN,
 * which may legitimately reach them that way.
 */
export function unroutedNetworks(table: Networks, host: Host): Cidr[] {
  const uplinks = uplinksOf(host);
  const outward = outwardLinks(table, host);
  const hasLan = host.links.some(
    (link) =>
      isForeignLink(link) &&
      !(uplinks.has(link.name) || isContainerLink(link) || isTunnelLink(link)) &&
      addressesOn(link).length > 0,
  );
  const isRouted = (real: Cidr): boolean =>
    host.routes.some(({ network, links, selectors }) => {
      const isUsable = selectors?.length !== 0 && (network.prefix > 0 || links.some((link) => !outward.has(link)));
      return isUsable && contains(network, real);
    });
  const isAssigned = (real: Cidr): boolean =>
    table.access?.own_addresses?.some((cidr) => cidr.replace(/\/.*/, "/32") === formatCidr(real)) === true;
  return hasLan ? table.networks.map(({ real }) => real).filter((real) => !isRouted(real) && !isAssigned(real)) : [];
}

/** Describes the host's site: its interfaces, its LANs and its addresses for port forwards. Pure. */
export function siteOf(table: Networks, host: Host, { hasInnerNamespace }: HostConfig): Omit<SiteReport, "faults"> {
  const outward = outwardLinks(table, host);
  const links = host.links.filter(
    (link) => addressesOn(link).length > 0 && !link.isLoopback && link.name !== DEVICE_LINK,
  );
  const isLan = (link: string): boolean => !outward.has(link) && link !== DEVICE_LINK;
  const lans = [
    ...connectedNetworksOf(host.links).filter(({ link }) => !outward.has(link.name)),
    // Skip /1 routes: VPNs use a pair of them to override the default route.
    ...host.routes.filter((route) => route.network.prefix > 1 && route.links.some(isLan)),
  ].map(({ network }) => network);
  const routes = specificRoutes(host);
  const routed = uplinksOf(host);
  return {
    ...(routes.length > 0 && { routes }),
    links: links.map(({ name, addresses }) => ({
      name,
      is_uplink: outward.has(name),
      ...(routed.has(name) && !outward.has(name) && { has_router: true }),
      addresses: addresses.map(({ cidr }) => cidr).filter((cidr) => !cidr.startsWith("fe80:")),
    })),
    lans: outermost(lans.filter((lan) => !overlaps(LINK_LOCAL, lan))).map(formatCidr),
    port_forwards: hasInnerNamespace
      ? links
          .filter(({ name }) => outward.has(name))
          .flatMap(addressesOn)
          .map(formatAddress)
      : [],
  };
}

/** Bounds the report of a host that has a routing daemon's full table. */
const MAX_ROUTES = 256;

function specificRoutes({ links, routes }: Host): NonNullable<SiteReport["routes"]> {
  const connected = new Set(connectedNetworksOf(links).map(({ network }) => formatCidr(network)));
  return routes
    .filter(({ network, selectors }) => network.prefix > 1 && selectors?.length !== 0 && !overlaps(LINK_LOCAL, network))
    .flatMap(({ network, links: [link], gateways }) => {
      const cidr = formatCidr(network);
      if (link === undefined || link === DEVICE_LINK || connected.has(cidr)) return [];
      return { cidr, link, ...(gateways?.[link] && { via: gateways[link] }) };
    })
    .slice(0, MAX_ROUTES);
}

const LINK_LOCAL: Cidr = { family: 6, network: 0xfe80n << 112n, prefix: 10 };
