import { isContainerBridge } from "@arctic/core/internal/base";
import { overlaps } from "@arctic/core/match";
import { type Cidr, formatCidr, outermost } from "../../../base/addresses/cidr.ts";
import type { RouteTable } from "../../contract/route-table.ts";
import { connectedNetworksOf, type HostLink, isPlainName } from "../../desired/host-links.ts";
import { BRIDGE_ZONE } from "../../desired/mark.ts";
import type { TableParts } from "../../nftables/nft.ts";
import { addressIn, type Chain } from "../../nftables/nft-objects.ts";
import type { Captures } from "../routing/captures.ts";
import { VETH_NAME } from "./expressions.ts";
import { step } from "./stages.ts";
import { IS_TRACE } from "./veth-traffic.ts";

/** The host's chains for the containers and virtual machines that run on it. Pure. */

/** A private IPv4 subnet on a bridge, whose machines reach the outside only with the host's address. */
export interface Containers {
  readonly link: string;
  readonly subnet: Cidr;
}

/**
 * Returns the subnets whose machines count as the gateway's programs. A subnet in a network has that network's rules
 * instead. A bridge with another name may be a guests' Wi-Fi, which must not get the gateway's rights.
 */
export function containersOf(table: RouteTable, { foreign }: Captures, links: readonly HostLink[]): Containers[] {
  if (table.networks.length === 0) return [];
  const named = [...table.networks.map(({ real }) => real), ...foreign];
  return connectedNetworksOf(links)
    .filter(({ link, network }) => link.kind === "bridge" && isContainerBridge(link.name) && network.family === 4)
    .filter(({ network }) => !named.some((one) => one.prefix > 0 && overlaps(one, network)))
    .map(({ link, network }) => ({ link: link.name, subnet: network }));
}

export const fromContainers = (containers: readonly Containers[]): string[] =>
  containers.map(({ link, subnet }) => `iifname "${link}" ip saddr ${formatCidr(subnet)}`);

export const toContainers = (containers: readonly Containers[]): string[] =>
  containers.map(({ link, subnet }) => `oifname "${link}" ip daddr ${formatCidr(subnet)}`);

export function guestParts(
  table: RouteTable,
  captures: Captures,
  links: readonly HostLink[],
  containers: readonly Containers[],
): TableParts {
  // The containers' own NAT would choose any of the host's addresses, because the veth has none.
  const sources = fromContainers(containers).map(
    (match) => `oifname ${VETH_NAME} ${match} ip daddr @networks4 jump own_source`,
  );
  return {
    sets: [],
    chains: [...bridgeZoneChains(table, captures, links), step("container_source", sources)],
  };
}

/**
 * With br_netfilter, the host tracks a guest's packet when it crosses a bridge, and again when the LAN's router sends it
 * back to the host. The first pass gets a zone of its own, so that the second pass begins a connection as any other
 * machine's packet does. Routes to all destinations are left out, because NAT between the guests needs a single zone.
 */
function bridgeZoneChains({ devices }: RouteTable, { routes }: Captures, links: readonly HostLink[]): Chain[] {
  const bridges = links.filter(({ kind, name }) => kind === "bridge" && isPlainName(name));
  const far = [...routes.map(({ destination }) => destination).filter(({ prefix }) => prefix > 0), ...devices];
  if (bridges.length === 0 || far.length === 0) return [];
  const crossing = bridges.map(({ name, mac }) => {
    const own = [
      mac,
      ...links.filter(({ kind, lower }) => kind === "macvlan" && lower === name).map((link) => link.mac),
    ];
    return `iifname "${name}" ether daddr != { ${own.join(", ")} }`;
  });
  const matches = [...addressIn("daddr", far), ...addressIn("saddr", far), ...errorsAbout(far), IS_TRACE];
  return [
    step(
      "bridge_zone",
      matches.map((match) => `${match} ct zone set ${BRIDGE_ZONE}`),
      ...crossing,
    ),
  ];
}

/** Where an ICMP error has the destination of the packet that it quotes, in bits. */
const QUOTED_DESTINATION = {
  4: { types: "icmp type { destination-unreachable, time-exceeded }", at: 192, bits: 32 },
  6: { types: "icmpv6 type { destination-unreachable, packet-too-big, time-exceeded }", at: 256, bits: 128 },
} as const;

/** Matches the errors about packets to these networks. An error is related to a flow only in that flow's zone. */
function errorsAbout(networks: readonly Cidr[]): string[] {
  return [...Map.groupBy(outermost(networks), ({ family }) => family)].map(([family, own]) => {
    const { types, at, bits } = QUOTED_DESTINATION[family];
    const ranges = own.map(({ network, prefix }) => `0x${network.toString(16)}/${prefix}`);
    return `${types} @th,${at},${bits} { ${ranges.join(", ")} }`;
  });
}
