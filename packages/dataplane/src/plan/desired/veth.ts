import { macFrom } from "../../base/addresses/overlay.ts";
import type { DesiredSysctl } from "../../base/linux/sysctl.ts";
import type { DesiredLink, DesiredNeighbour, DesiredObjects, DesiredRoute, ServiceInterface } from "./desired.ts";
import { disableIpv6Path, familiesOf, type HostInfo } from "./host-info.ts";
import { MASQUERADE_MARK } from "./mark.ts";
import { ALIAS_PREFIX, MASQUERADE_TABLE, RULE_PRIORITY, UDP_TIMEOUT } from "./names.ts";

/**
 * The veth pair between the host and the inner namespace, and the objects at its inner end. A packet loses its mark and
 * its incoming interface when it crosses a veth, but keeps its MAC addresses. Each kind of traffic therefore has its
 * own MACVLAN on the inner end. All neighbour entries are permanent, so no firewall has to allow ARP or neighbour
 * discovery.
 */

export const VETH = {
  /** Firewall rules for `arx-*` also match this name. */
  host: { name: "arx-0", mac: "02:61:72:63:00:01" },
  inner: { name: "arctic-host", mac: "02:61:72:63:00:02" },
  /** The host masquerades connections that come from this MACVLAN. */
  masqueraded: { name: "arctic-masq", mac: "02:61:72:63:00:03" },
} as const;

/** The next hop at either end. This address does not appear in any packet. */
export const VETH_GATEWAY = { 4: "169.254.77.1", 6: "fe80::1" } as const;

/**
 * The source of the inner namespace's ICMP errors, until the host's step `error_sources` replaces it. For IPv4 it is the
 * dummy address of RFC 7600.
 */
export const INNER_ADDRESS = { 4: "192.0.0.8", 6: "fd61:7263:7469::8" } as const;

export const innerCidr = (family: 4 | 6): string => `${INNER_ADDRESS[family]}/${family === 4 ? 32 : 128}`;

/**
 * The MAC address of a service's MACVLAN on the inner end. That MACVLAN has the same name as the service's MACVLAN on
 * the LAN.
 */
export const innerMacOf = ({ numbered }: ServiceInterface): string =>
  macFrom(`arctic inner ${numbered.service.service_id}`);

export const UDP_TIMEOUT_S = "120";

/** The objects that connect the inner namespace to the host. */
export function innerEnd(interfaces: readonly ServiceInterface[], hostInfo: HostInfo): Partial<DesiredObjects> {
  const owner = "host";
  const families = familiesOf(hostInfo);
  const { inner, masqueraded } = VETH;
  const onInnerEnd = (name: string, mac: string, of: string) =>
    ({ kind: "macvlan", name, mac, lower: inner.name, alias: `${ALIAS_PREFIX}${of}`, owner: of }) as const;
  const toHost = (link: string, table?: number): DesiredRoute[] =>
    families.map((family) => ({
      family,
      type: "unicast",
      destination: "default",
      gateway: VETH_GATEWAY[family],
      link,
      owner,
      ...(table === undefined ? {} : { table }),
    }));
  const links = [
    { kind: "given", name: inner.name, alias: `${ALIAS_PREFIX}${owner}`, mtu: 1500, owner } as const,
    onInnerEnd(masqueraded.name, masqueraded.mac, owner),
    ...interfaces.map((one) => onInnerEnd(one.link, innerMacOf(one), one.numbered.service.service_id)),
  ];
  return {
    links,
    addresses: families.map((family) => ({ link: inner.name, cidr: innerCidr(family), owner })),
    neighbours: [inner.name, masqueraded.name].flatMap((link) =>
      families.map((family): DesiredNeighbour => ({ link, address: VETH_GATEWAY[family], mac: VETH.host.mac, owner })),
    ),
    routes: [...toHost(inner.name), ...toHost(masqueraded.name, MASQUERADE_TABLE)],
    rules: families.map((family) => ({
      family,
      priority: RULE_PRIORITY.tunnel,
      owner,
      mark: MASQUERADE_MARK,
      mask: 0xffff,
      action: `lookup ${MASQUERADE_TABLE}`,
    })),
  };
}

/**
 * The inner namespace's sysctls. A new namespace copies `conf/all` and `conf/default` from the machine's first namespace,
 * and a new interface copies `conf/default`. So each interface gets the settings that matter.
 */
export function innerSysctls(links: readonly DesiredLink[], { baseSysctl }: HostInfo): DesiredSysctl[] {
  const settings: Readonly<Record<string, string>> = {
    "net/ipv6/conf/all/forwarding": "1",
    ...Object.fromEntries(
      ["all", "lo", ...links.map(({ name }) => name)].flatMap((link) => [
        [`net/ipv4/conf/${link}/forwarding`, "1"],
        [`net/ipv4/conf/${link}/rp_filter`, "0"],
        // Pegasus listens on loopback addresses.
        [`net/ipv4/conf/${link}/route_localnet`, "0"],
        [disableIpv6Path(link), "0"],
      ]),
    ),
    // Accept local sources, because an exit's ICMP errors come from the same address as this host's errors.
    "net/ipv4/conf/all/accept_local": "1",
    "net/ipv4/icmp_ratelimit": baseSysctl("net/ipv4/icmp_ratelimit") ?? "1000",
    "net/ipv6/icmp/ratelimit": baseSysctl("net/ipv6/icmp/ratelimit") ?? "1000",
    // An exit connects from the client's own port. NFS requires a port below 1024, and a client may reuse a port at
    // once.
    "net/ipv4/ip_unprivileged_port_start": "0",
    "net/ipv4/tcp_tw_reuse": "1",
    "net/ipv4/tcp_mtu_probing": "1",
    // TCP in the tunnel may come from another gateway in mid-stream.
    "net/netfilter/nf_conntrack_tcp_be_liberal": "1",
    // Let the workers of a new data plane accept the connections that were queued for the previous data plane.
    "net/ipv4/tcp_migrate_req": "1",
    [UDP_TIMEOUT]: UDP_TIMEOUT_S,
  };
  return Object.entries(settings).map(([path, value]) => ({ path, value, isForeign: false, owner: "host" }));
}
