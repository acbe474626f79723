import type { DesiredSysctl } from "../../../base/linux/sysctl.ts";
import type { HostInfo } from "../../desired/host-info.ts";
import { type HostLink, isForeignLink, mayBringTraffic } from "../../desired/host-links.ts";

/**
 * The host's forwarding settings. A host that was not a router before still forwards nothing except its services'
 * traffic.
 */

export interface Forwarding {
  readonly sysctls: DesiredSysctl[];
  readonly openedLinks: OpenedLinks;
}

/** Interfaces from which the host forwards only into the veth. A routing rule and nftables drop everything else. */
export interface OpenedLinks extends Readonly<Record<4 | 6, readonly string[]>> {
  /** Whether interfaces that appear later also forward IPv6. */
  readonly areAll6: boolean;
}

/**
 * How this host enables IPv6 forwarding. Linux 6.17 and later can enable it per interface, older kernels only for all
 * interfaces together.
 */
type Ipv6Forwarding = "unchanged" | "per_link" | "all_links";

/**
 * @param own the data plane's interfaces on the host.
 * @param families the address families that services use.
 */
export function forwardingFrom(own: readonly string[], families: readonly (4 | 6)[], hostInfo: HostInfo): Forwarding {
  const foreign = (family: 4 | 6): string[] =>
    hostInfo.links
      .filter((link) => families.includes(family) && mayBringTraffic(link) && hasFamily(link, family))
      .map(({ name }) => name);
  const ipv6 = families.includes(6) ? ipv6Forwarding(hostInfo) : "unchanged";
  const all = hostInfo.links.filter(isForeignLink).map(({ name }) => name);
  const perLink6 = ipv6 === "per_link" ? foreign(6) : [];
  return {
    sysctls: [
      ...own.map((link) => ownSysctl(forwardingPath(4, link))),
      ...foreign(4).map((name) => ({
        ...foreignSysctl(forwardingPath(4, name), "1"),
        overwrittenBy: forwardingPath(4, "all"),
      })),
      ...(ipv6 === "per_link" ? own.map((link) => ownSysctl(forcePath(link))) : []),
      ...perLink6.map((name) => foreignSysctl(forcePath(name), "1")),
      // Set accept_ra to 2 first, because a router otherwise ignores router advertisements.
      ...(ipv6 === "all_links"
        ? [...keepRouterAdvertisements(hostInfo), foreignSysctl(forwardingPath(6, "all"), "1")]
        : []),
    ],
    openedLinks: {
      4: foreign(4).filter((name) => hostInfo.baseSysctl(forwardingPath(4, name)) === "0"),
      6: ipv6 === "all_links" ? all : perLink6.filter((name) => hostInfo.baseSysctl(forcePath(name)) === "0"),
      areAll6: ipv6 === "all_links",
    },
  };
}

/** Whether the host would be a router without the data plane. */
export function forwardsByItself(family: 4 | 6, { links, baseSysctl }: HostInfo): boolean {
  const names = family === 6 ? ["all"] : links.filter(mayBringTraffic).map(({ name }) => name);
  return names.some((name) => baseSysctl(forwardingPath(family, name)) === "1");
}

const forwardingPath = (family: 4 | 6, link: string): string => `net/ipv${family}/conf/${link}/forwarding`;
const forcePath = (link: string): string => `net/ipv6/conf/${link}/force_forwarding`;

function ipv6Forwarding({ baseSysctl }: HostInfo): Ipv6Forwarding {
  if (baseSysctl(forwardingPath(6, "all")) === "1") return "unchanged";
  const hasLinkSetting = ["all", "default"].some((name) => baseSysctl(forcePath(name)) !== undefined);
  return hasLinkSetting ? "per_link" : "all_links";
}

/**
 * Keeps accepting router advertisements on the interfaces that accept them now, and on interfaces that appear later.
 */
function keepRouterAdvertisements({ links, baseSysctl }: HostInfo): DesiredSysctl[] {
  const names = ["default", ...links.filter(isForeignLink).map(({ name }) => name)];
  return names
    .map((name) => `net/ipv6/conf/${name}/accept_ra`)
    .filter((path) => baseSysctl(path) === "1")
    .map((path) => foreignSysctl(path, "2"));
}

function hasFamily(link: HostLink, family: 4 | 6): boolean {
  return link.addresses.some((own) => own.cidr.includes(":") === (family === 6));
}

const ownSysctl = (path: string): DesiredSysctl => ({ path, value: "1", isForeign: false, owner: "host" });

const foreignSysctl = (path: string, value: string): DesiredSysctl => ({ path, value, isForeign: true, owner: "host" });
