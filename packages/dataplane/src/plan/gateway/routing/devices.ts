import { DEVICE_IPV6_PREFIX } from "@arctic/core/match";
import { formatCidr, outermost, parseCidr } from "../../../base/addresses/cidr.ts";
import type { NetworkPlan } from "../../contract/plan.ts";
import type { RouteTable } from "../../contract/route-table.ts";
import { type DesiredObjects, type DesiredRoute, merged } from "../../desired/desired.ts";
import { disableIpv6Path, familiesOf, type HostConfig, type HostInfo } from "../../desired/host-info.ts";
import { ALIAS_PREFIX, DEVICE_LINK, DEVICE_TABLES } from "../../desired/names.ts";

/**
 * The host's interface for devices, and the routes to them. The devices form one more LAN, so their traffic with other
 * sites passes through the veth.
 */

/** WireGuard's usual MTU. A device may choose a smaller MTU. */
const MTU = 1420;
const owner = "devices";
/** The source of the ICMPv6 errors to devices, if the host has no other IPv6 address. */
const LINK_LOCAL_CIDR = "fe80::d/64";
/**
 * dnsmasq accepts TCP only from an interface that has an IPv4 address. The kernel never chooses a loopback address as
 * the source of a packet to a device.
 */
const UNUSED_CIDR = "127.61.255.1/32";

/**
 * Returns the host's state with routes to the devices added, as for a LAN. A host without an inner namespace has no
 * devices.
 */
export function withDeviceRoutes<T extends Pick<HostInfo, "routes">>(
  { access }: NetworkPlan,
  host: T,
  { hasInnerNamespace }: HostConfig,
): T {
  if (access?.devices === undefined || !hasInnerNamespace) return host;
  const { range, peers } = access.devices;
  const texts = [DEVICE_IPV6_PREFIX, range ?? [], ...peers.map(({ cidrs }) => cidrs)].flat();
  const networks = outermost(texts.flatMap((text) => parseCidr(text) ?? []));
  return { ...host, routes: [...host.routes, ...networks.map((network) => ({ network, links: [DEVICE_LINK] }))] };
}

/** The devices' interface and its routes. `hostRouting` creates the rules that lead to these routes. */
export function deviceObjects(table: RouteTable, hostInfo: HostInfo): Partial<DesiredObjects> {
  return merged(ipv4Objects(table), familiesOf(hostInfo).includes(6) ? ipv6Objects(table) : {}, {
    addresses: table.hasResolver ? [{ link: DEVICE_LINK, cidr: UNUSED_CIDR, owner }] : [],
  });
}

/** The host needs a route to a device's IPv6 address to refuse its packets. */
function ipv6Objects({ access }: RouteTable): Partial<DesiredObjects> {
  const imported = access?.devices?.peers.flatMap(({ refused_ipv6 = [] }) => refused_ipv6) ?? [];
  return {
    sysctls: [{ path: disableIpv6Path(DEVICE_LINK), value: "0", isForeign: false, owner }],
    addresses: [{ link: DEVICE_LINK, cidr: LINK_LOCAL_CIDR, owner }],
    routes: [...new Set([DEVICE_IPV6_PREFIX, ...imported])].map(
      (destination): DesiredRoute => ({
        family: 6,
        table: DEVICE_TABLES.open,
        type: "unicast",
        destination,
        link: DEVICE_LINK,
        owner,
      }),
    ),
  };
}

function ipv4Objects({ devices }: RouteTable): Partial<DesiredObjects> {
  const setting = (name: string) => ({
    path: `net/ipv4/conf/${DEVICE_LINK}/${name}`,
    value: "1",
    isForeign: false,
    owner,
  });
  return {
    links: [{ kind: "given", name: DEVICE_LINK, alias: `${ALIAS_PREFIX}${owner}`, mtu: MTU, owner }],
    sysctls: ["forwarding", "rp_filter", "src_valid_mark"].map(setting),
    routes: devices.map(formatCidr).flatMap((destination): DesiredRoute[] => [
      { family: 4, table: DEVICE_TABLES.open, type: "unicast", destination, link: DEVICE_LINK, owner },
      { family: 4, table: DEVICE_TABLES.closed, type: "unreachable", destination, owner },
    ]),
  };
}
