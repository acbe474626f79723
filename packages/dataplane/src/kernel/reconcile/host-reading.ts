import { isDeepStrictEqual } from "node:util";
import { formatAddress } from "../../base/addresses/cidr.ts";
import { readArpTable } from "../../base/linux/arp-table.ts";
import { isStillOurs, type SysctlJournal, type Sysctls } from "../../base/linux/sysctl.ts";
import { readUdpListeners } from "../../base/linux/udp-listeners.ts";
import type { NetworkPlan } from "../../plan/contract/plan.ts";
import { DNS_PORT } from "../../plan/contract/resolver.ts";
import { disableIpv6Path, type HostInfo, type HostRoute, uplinksOf } from "../../plan/desired/host-info.ts";
import { addressesOn, type HostLink } from "../../plan/desired/host-links.ts";
import { usesDhcp } from "../../plan/desired/macvlan.ts";
import {
  CONNTRACK_EVENTS,
  RESERVED_PORTS,
  TCP_MIGRATION,
  TCP_MTU_PROBING,
  UDP_TIMEOUT,
} from "../../plan/desired/names.ts";
import { hasDhcpClient } from "../dhcp/dhcp-client.ts";
import type { KernelAccess } from "./namespace-writer.ts";
import type { ObservedKernel } from "./observed.ts";

/** The part of {@link HostInfo} that is read from the host itself. */
export type HostReading = Pick<
  HostInfo,
  | "links"
  | "routes"
  | "localNetworks"
  | "foreignRulePriorities"
  | "localRulePriorities"
  | "lacksDhcpClient"
  | "dnsListeners"
  | "routerMacs"
  | "baseSysctl"
>;

export async function readHost(
  plan: NetworkPlan,
  { links, foreign }: ObservedKernel,
  journal: SysctlJournal,
  { runner, sysctls }: Pick<KernelAccess, "runner" | "sysctls">,
): Promise<HostReading> {
  return {
    links,
    routes: foreign.routes,
    localNetworks: foreign.localNetworks,
    foreignRulePriorities: foreign.rulePriorities,
    localRulePriorities: foreign.localRulePriorities,
    lacksDhcpClient: plan.services.some(usesDhcp) && !(await hasDhcpClient(runner)),
    dnsListeners: plan.resolver && readUdpListeners(DNS_PORT),
    routerMacs: routerMacsIn(foreign.routes),
    baseSysctl: await readBaseSysctls(sysctls, journal, links),
  };
}

function routerMacsIn(routes: readonly HostRoute[]): string[] {
  const defaults = routes.filter(({ network }) => network.prefix === 0);
  const entries = readArpTable().filter(({ address, link }) =>
    defaults.some(({ gateways }) => gateways?.[link] === address),
  );
  return [...new Set(entries.map(({ mac }) => mac))].sort();
}

/** Whether other programs' interfaces or routes have changed since an earlier reading. */
export function hasHostChanged(before: HostReading, { links, foreign }: ObservedKernel): boolean {
  const others = (all: readonly HostLink[]): HostLink[] => all.filter(({ isOurs }) => !isOurs);
  return !isDeepStrictEqual(
    [others(before.links), before.routes, before.localRulePriorities],
    [others(links), foreign.routes, foreign.localRulePriorities],
  );
}

/** Whether the host has an uplink, and its uplinks' addresses differ from those in an earlier reading. */
export function haveUplinksChanged(before: HostReading, now: HostReading): boolean {
  const addressesOf = (host: HostReading) => {
    const uplinks = uplinksOf(host);
    return new Set(host.links.flatMap((link) => (uplinks.has(link.name) ? addressesOn(link).map(formatAddress) : [])));
  };
  const current = addressesOf(now);
  return current.size > 0 && !isDeepStrictEqual(addressesOf(before), current);
}

export function isSameHostInfo(one: HostInfo, other: HostInfo): boolean {
  const comparable = (info: HostInfo) => ({ ...info, baseSysctl: basePaths(info.links).map(info.baseSysctl) });
  return isDeepStrictEqual(comparable(one), comparable(other));
}

/** Reads the values that the settings would have without the data plane. */
export async function readBaseSysctls(
  sysctls: Sysctls,
  journal: SysctlJournal,
  links: readonly HostLink[],
): Promise<HostInfo["baseSysctl"]> {
  const values = new Map<string, string | undefined>();
  for (const path of basePaths(links)) {
    const entry = journal[path];
    const isOurs = entry !== undefined && (await isStillOurs(sysctls, path, entry));
    values.set(path, isOurs ? entry.before : await sysctls.read(path));
  }
  return (path) => values.get(path);
}

function basePaths(links: readonly HostLink[]): string[] {
  const names = ["all", "default", ...links.map((link) => link.name)];
  const ofLinks = names.flatMap((name) => [
    `net/ipv4/conf/${name}/forwarding`,
    `net/ipv4/conf/${name}/rp_filter`,
    `net/ipv6/conf/${name}/forwarding`,
    `net/ipv6/conf/${name}/force_forwarding`,
    `net/ipv6/conf/${name}/accept_ra`,
  ]);
  const switches = ["all", "default", "lo"].map(disableIpv6Path);
  return [
    ...switches,
    CONNTRACK_EVENTS,
    RESERVED_PORTS,
    TCP_MIGRATION,
    TCP_MTU_PROBING,
    UDP_TIMEOUT,
    "net/ipv4/icmp_ratelimit",
    "net/ipv6/icmp/ratelimit",
    ...ofLinks,
  ];
}
