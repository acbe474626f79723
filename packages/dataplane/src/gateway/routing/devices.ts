import { formatCidr, outermost, parseCidr } from "../../addresses/cidr.ts";
import type { NetworkPlan } from "../../contract/plan.ts";
import type { RouteTable } from "../../contract/route-table.ts";
import type { DesiredObjects, DesiredRoute } from "../../planning/desired.ts";
import type { HostConfig, HostInfo } from "../../planning/host-info.ts";
import { ALIAS_PREFIX, DEVICE_LINK, DEVICE_TABLES } from "../../planning/names.ts";

/** The host's interface for devices, and the routes to them. It is one more LAN, so their traffic with other sites takes the veth. */

/** WireGuard's usual MTU, which the devices choose by themselves. */
const MTU = 1420;
const owner = "devices";

/** The host's state with the devices as a LAN that it routes to. Without a namespace, the host has no devices. */
export function withDeviceRoutes<T extends Pick<HostInfo, "routes">>(
  { access }: NetworkPlan,
  host: T,
  { hasInnerNamespace }: HostConfig,
): T {
  if (access?.devices === undefined || !hasInnerNamespace) return host;
  const { range, peers } = access.devices;
  const texts = [range ?? [], ...peers.map(({ cidrs }) => cidrs)].flat();
  const networks = outermost(texts.flatMap((text) => parseCidr(text) ?? []));
  return { ...host, routes: [...host.routes, ...networks.map((network) => ({ network, links: [DEVICE_LINK] }))] };
}

/** The link and its routes. `hostRouting` has the rules that lead to them. */
export function deviceObjects({ devices }: RouteTable): Partial<DesiredObjects> {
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
