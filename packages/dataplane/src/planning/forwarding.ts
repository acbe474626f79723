import type { DesiredSysctl } from "./desired.ts";
import type { HostInfo } from "./host-info.ts";
import { type HostLink, isForeignLink, mayBringTraffic } from "./host-links.ts";
import type { ServiceInterface } from "./macvlan.ts";
import type { Ruleset } from "./ruleset.ts";
import type { TunnelledPeer } from "./tunnel.ts";

/** The kernel's forwarding settings. Traffic that goes through a tunnel is forwarded between two links. */

export interface Forwarding {
  readonly sysctls: DesiredSysctl[];
  /** Links from which the host forwards only for its services. nftables drops everything else that they would forward. */
  readonly openedLinks: Ruleset["openedLinks"];
}

/** How this host forwards IPv6. Linux 6.17 and newer can do it link by link; older kernels only for all links together. */
type Ipv6Forwarding = "on_already" | "per_link" | "all_links";

export function forwardingFrom(
  tunnelled: readonly TunnelledPeer[],
  interfaces: readonly ServiceInterface[],
  hostInfo: HostInfo,
): Forwarding {
  if (tunnelled.length === 0) return { sysctls: [], openedLinks: { 4: [], 6: [] } };
  const tunnels = tunnelled.map(({ link, peerId }) => [link, peerId] as const);
  const own = [...tunnels, ...interfaces.map(({ link, numbered }) => [link, numbered.service.service_id] as const)];
  const foreign = hostInfo.links.filter(mayBringTraffic);
  const [foreign4, foreign6] = [
    foreign.filter((link) => hasFamily(link, 4)),
    foreign.filter((link) => hasFamily(link, 6)),
  ];
  const ipv6 = ipv6Forwarding(hostInfo);
  return {
    sysctls: [
      ...own.map(([link, owner]) => ownSysctl(forwardingPath(4, link), "1", owner)),
      ...tunnels.map(([link, owner]) => ownSysctl(`net/ipv4/conf/${link}/rp_filter`, tunnelRpFilter(hostInfo), owner)),
      ...foreign4.map(({ name }) => ({
        ...foreignSysctl(forwardingPath(4, name), "1"),
        overwrittenBy: forwardingPath(4, "all"),
      })),
      ...(ipv6 === "per_link"
        ? [
            ...own.map(([link, owner]) => ownSysctl(forcePath(link), "1", owner)),
            ...foreign6.map(({ name }) => foreignSysctl(forcePath(name), "1")),
          ]
        : []),
      // A router ignores router advertisements, unless accept_ra is 2. So that comes first.
      ...(ipv6 === "all_links"
        ? [...keepRouterAdvertisements(hostInfo), foreignSysctl(forwardingPath(6, "all"), "1")]
        : []),
    ],
    openedLinks: {
      4: foreign4.map(({ name }) => name).filter((name) => hostInfo.baseSysctl(forwardingPath(4, name)) === "0"),
      6: openedLinks6(ipv6, foreign6, hostInfo),
    },
  };
}

function openedLinks6(ipv6: Ipv6Forwarding, links: readonly HostLink[], hostInfo: HostInfo): Ruleset["openedLinks"][6] {
  switch (ipv6) {
    case "on_already":
      return [];
    case "per_link":
      return links.map(({ name }) => name).filter((name) => hostInfo.baseSysctl(forcePath(name)) === "0");
    case "all_links":
      return "all";
  }
}

const forwardingPath = (family: 4 | 6, link: string): string => `net/ipv${family}/conf/${link}/forwarding`;
const forcePath = (link: string): string => `net/ipv6/conf/${link}/force_forwarding`;

function ipv6Forwarding({ baseSysctl }: HostInfo): Ipv6Forwarding {
  if (baseSysctl(forwardingPath(6, "all")) === "1") return "on_already";
  const hasLinkSetting = ["all", "default"].some((name) => baseSysctl(forcePath(name)) !== undefined);
  return hasLinkSetting ? "per_link" : "all_links";
}

/** For the links that accept router advertisements now, and for those that appear later. */
function keepRouterAdvertisements({ links, baseSysctl }: HostInfo): DesiredSysctl[] {
  const names = ["default", ...links.filter(isForeignLink).map(({ name }) => name)];
  return names
    .map((name) => `net/ipv6/conf/${name}/accept_ra`)
    .filter((path) => baseSysctl(path) === "1")
    .map((path) => foreignSysctl(path, "2"));
}

/** Clients' addresses need no route through the tunnel in the main table, so the strict check would drop their packets. */
function tunnelRpFilter(hostInfo: HostInfo): string {
  return hostInfo.baseSysctl("net/ipv4/conf/all/rp_filter") === "0" ? "0" : "2";
}

function hasFamily(link: HostLink, family: 4 | 6): boolean {
  return link.addresses.some((own) => own.cidr.includes(":") === (family === 6));
}

const ownSysctl = (path: string, value: string, owner: string): DesiredSysctl => ({
  path,
  value,
  isForeign: false,
  owner,
});

const foreignSysctl = (path: string, value: string): DesiredSysctl => ({ path, value, isForeign: true, owner: "host" });
