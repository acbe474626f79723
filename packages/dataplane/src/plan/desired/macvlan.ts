import type { Fault } from "@arctic/core/faults";
import { formatCidr, networkOf } from "../../base/addresses/cidr.ts";
import { macFrom } from "../../base/addresses/overlay.ts";
import type { DesiredSysctl } from "../../base/linux/sysctl.ts";
import { type ScopedFault, stopping } from "../contract/inspection.ts";
import type { PlanService } from "../contract/plan.ts";
import type { InterfaceParts, ServiceInterface } from "./desired.ts";
import { notCarried } from "./faults.ts";
import { type HostInfo, type NumberedService, uplinksOf } from "./host-info.ts";
import { type HostLink, linkInNetworkOf, mayLeadOutward } from "./host-links.ts";
import { ALIAS_PREFIX, serviceLinkName, serviceTable } from "./names.ts";

/** Higher than the metric of the parent's connected routes, so that the host's own traffic keeps its path. */
const CONNECTED_METRIC = 4000;

type InterfaceFault = Fault<"traffic_not_carried">;

export function interfacesFrom(services: readonly NumberedService[], hostInfo: HostInfo): InterfaceParts {
  const made: ServiceInterface[] = [];
  const faults: ScopedFault[] = [];
  const names = new Set<string>();
  for (const numbered of services) {
    if (numbered.service.role !== "entry" || numbered.service.interface === undefined) continue;
    const found = interfaceOf(numbered, hostInfo, names);
    if (!("code" in found)) {
      made.push(found);
      names.add(found.link);
    } else {
      // The service still carries the traffic of its routes.
      const part = numbered.service.routes.length === 0 ? "all" : "interface";
      faults.push(stopping(part, found, numbered.service.service_id));
    }
  }
  for (const one of made) {
    const { service_id: serviceId, ...service } = one.numbered.service;
    if (!usesDhcp(service) || one.cidrs.length > 0) continue;
    const cause = hostInfo.lacksDhcpClient ? "no_dhcp_client" : "no_lease";
    const found = notCarried({ cause, link: one.link, parent: one.parent });
    faults.push(stopping(service.routes.length === 0 ? "all" : "interface", found, serviceId));
  }
  const parts = made.map(partsOf);
  return {
    made,
    links: parts.flatMap((part) => part.links),
    addresses: parts.flatMap((part) => part.addresses),
    routes: parts.flatMap((part) => part.routes),
    sysctls: sysctlsFrom(made, hostInfo),
    faults: [...faults, ...duplicateFaults(made, hostInfo.links)],
  };
}

/** Whether the service's interface gets its address by DHCP. */
export function usesDhcp({ interface: wanted }: Pick<PlanService, "interface">): boolean {
  return wanted !== undefined && wanted.ipv4_cidr === undefined && wanted.ipv6_cidr === undefined;
}

function interfaceOf(
  numbered: NumberedService,
  hostInfo: HostInfo,
  names: ReadonlySet<string>,
): ServiceInterface | InterfaceFault {
  const { service, capturePort } = numbered;
  const wanted = service.interface;
  const addresses = [wanted?.ipv4_cidr, wanted?.ipv6_cidr].filter((cidr) => cidr !== undefined);
  const first = addresses[0];
  if (capturePort === undefined) return notCarried({ cause: "no_capture_port" });
  const link = serviceLinkName(service.service_id);
  if (names.has(link)) return notCarried({ cause: "name_taken", link });
  if (hostInfo.links.some((found) => found.name === link && !found.isOurs)) {
    return notCarried({ cause: "foreign_link", link });
  }
  const conflict = conflictOnHost(addresses, link, hostInfo.links) ?? conflictOnLan(addresses, hostInfo);
  if (conflict !== undefined) return conflict;
  const parent = first === undefined ? dhcpParent(service, hostInfo) : parentOf(wanted?.parent, first, hostInfo.links);
  const leased = usesDhcp(service) ? hostInfo.leasedCidrs.get(service.service_id) : undefined;
  const cidrs = leased === undefined ? addresses : [leased];
  return "code" in parent ? parent : { numbered, link, parent: parent.name, capturePort, cidrs };
}

function conflictOnHost(
  addresses: readonly string[],
  link: string,
  links: readonly HostLink[],
): InterfaceFault | undefined {
  const wanted = new Set(addresses.map((cidr) => cidr.split("/")[0]));
  for (const found of links) {
    const same = found.addresses.find((own) => found.name !== link && wanted.has(own.cidr.split("/")[0]));
    if (same !== undefined) return notCarried({ cause: "address_on_host", cidr: same.cidr, link: found.name });
  }
  return undefined;
}

function conflictOnLan(addresses: readonly string[], { addressOwners }: HostInfo): InterfaceFault | undefined {
  for (const address of addresses.map((cidr) => cidr.split("/")[0] ?? "")) {
    const mac = addressOwners.get(address);
    if (mac !== undefined) return notCarried({ cause: "address_on_lan", address, mac });
  }
  return undefined;
}

/** IPv6 addresses that another host uses, as the kernel's duplicate address detection (RFC 4862) found. */
function duplicateFaults(made: readonly ServiceInterface[], links: readonly HostLink[]): ScopedFault[] {
  return made.flatMap(({ numbered, link }) => {
    const duplicates = links.find(({ name }) => name === link)?.addresses.filter(({ dadFailed }) => dadFailed) ?? [];
    return duplicates.map(({ cidr }) => {
      const found = notCarried({ cause: "address_on_lan", address: cidr.split("/")[0] ?? "", mac: "" });
      return stopping("interface", found, numbered.service.service_id);
    });
  });
}

/**
 * Chooses the parent of a DHCP interface, which has no address to find its network by. A host with one interface uses
 * that interface. A gateway uses its LAN and never an uplink, because other machines on the uplink could then reach the
 * remote site.
 */
function dhcpParent({ interface: wanted, routes }: PlanService, hostInfo: HostInfo): HostLink | InterfaceFault {
  const { links } = hostInfo;
  if (wanted?.parent !== undefined) return parentOf(wanted.parent, "", links);
  const hasIpv4 = ({ addresses }: HostLink): boolean => addresses.some(({ cidr }) => !cidr.includes(":"));
  // A LAN that is down still makes the host a gateway.
  const all = links.filter((link) => mayLeadOutward({ ...link, isUp: true }) && hasIpv4(link));
  const uplinks = uplinksOf(hostInfo);
  const lans = all.length === 1 ? all : all.filter(({ name }) => !uplinks.has(name));
  const sources = routes.map(({ source_cidr }) => linkInNetworkOf(lans, source_cidr?.split("/")[0] ?? ""));
  const [only, ...others] = lans.length === 1 ? lans : new Set(sources.filter((link) => link !== undefined));
  if (only !== undefined && others.length === 0) return parentOf(only.name, "", links);
  return notCarried({ cause: "parent_ambiguous", links: all.map(({ name }) => name).join(", ") });
}

function parentOf(named: string | undefined, cidr: string, links: readonly HostLink[]): HostLink | InterfaceFault {
  const address = cidr.split("/")[0] ?? "";
  const parent = named === undefined ? linkInNetworkOf(links, address) : links.find((link) => link.name === named);
  if (parent === undefined) {
    return named === undefined
      ? notCarried({ cause: "parent_not_found", address })
      : notCarried({ cause: "parent_absent", parent: named });
  }
  return parent.isUp ? parent : notCarried({ cause: "parent_down", parent: parent.name });
}

function partsOf({
  numbered,
  link,
  parent,
  cidrs,
}: ServiceInterface): Omit<InterfaceParts, "made" | "sysctls" | "faults"> {
  const { service, serviceIndex } = numbered;
  const owner = service.service_id;
  const table = serviceTable(serviceIndex);
  return {
    links: [
      {
        kind: "macvlan",
        name: link,
        alias: `${ALIAS_PREFIX}${owner}`,
        lower: parent,
        mac: macFrom(`arctic service ${owner}`),
        owner,
      },
    ],
    addresses: cidrs.map((cidr) => ({ link, cidr, metric: CONNECTED_METRIC, owner })),
    routes: cidrs.flatMap((cidr) => {
      const network = networkOf(cidr);
      return network === undefined
        ? []
        : [{ family: network.family, table, type: "unicast" as const, destination: formatCidr(network), link, owner }];
    }),
  };
}

/**
 * The ARP and rp_filter settings. Without them, the parent answers ARP requests for the service's address, and the host
 * drops packets that arrive on two interfaces.
 */
function sysctlsFrom(made: readonly ServiceInterface[], hostInfo: HostInfo): DesiredSysctl[] {
  const settings: DesiredSysctl[] = [];
  const parents = new Set<string>();
  for (const { numbered, link, parent } of made) {
    const owner = numbered.service.service_id;
    settings.push(...linkSysctls(link, false, owner, hostInfo));
    // Announces an IPv6 address when it appears (RFC 4861, 7.2.6).
    settings.push({ path: `net/ipv6/conf/${link}/ndisc_notify`, value: "1", isForeign: false, owner });
    // Ignore router advertisements, which would give the host another default route. The interface's addresses come
    // from the plan.
    settings.push({ path: `net/ipv6/conf/${link}/accept_ra`, value: "0", isForeign: false, owner });
    if (!parents.has(parent)) settings.push(...linkSysctls(parent, true, owner, hostInfo));
    parents.add(parent);
  }
  return settings;
}

function linkSysctls(link: string, isForeign: boolean, owner: string, hostInfo: HostInfo): DesiredSysctl[] {
  const conf = `net/ipv4/conf/${link}`;
  const own = hostInfo.baseSysctl(`${conf}/rp_filter`) ?? hostInfo.baseSysctl("net/ipv4/conf/default/rp_filter");
  const isStrict = Math.max(Number(hostInfo.baseSysctl("net/ipv4/conf/all/rp_filter") ?? 0), Number(own ?? 0)) === 1;
  return [
    { path: `${conf}/arp_ignore`, value: "1", isForeign, owner },
    { path: `${conf}/arp_announce`, value: "2", isForeign, owner },
    // The kernel uses the larger value of this and all.rp_filter. 2 accepts any source that has a route.
    ...(isStrict ? [{ path: `${conf}/rp_filter`, value: "2", isForeign, owner }] : []),
  ];
}
