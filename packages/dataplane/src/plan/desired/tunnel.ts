import { type Fault, fault } from "@arctic/core/faults";
import { OVERLAY_NETWORK, overlayAddress, overlayMac, pairVni, VXLAN_GATEWAY } from "../../base/addresses/overlay.ts";
import type { DesiredSysctl } from "../../base/linux/sysctl.ts";
import { type ScopedFault, stopping } from "../contract/inspection.ts";
import type { NetworkPlan, PlanPeer } from "../contract/plan.ts";
import type { RouteTable } from "../contract/route-table.ts";
import { packetPort } from "./allocation.ts";
import type {
  DesiredAddress,
  DesiredLink,
  DesiredNeighbour,
  DesiredRoute,
  DesiredRule,
  DesiredTunnel,
  DesiredTunnelPeer,
} from "./desired.ts";
import { notCarried } from "./faults.ts";
import { disableIpv6Path, familiesOf, type HostConfig, type HostInfo } from "./host-info.ts";
import { type HostLink, isTunnelLink } from "./host-links.ts";
import { ENTRY_ROLE, EXIT_ROLE, PLAIN_BIT } from "./mark.ts";
import { ALIAS_PREFIX, LAST_RESORT_METRIC, PLAIN_TABLE, RULE_PRIORITY, tunnelTable, vxlanName } from "./names.ts";
import { NO_PLAIN_NETWORKS, type PlainNetworks, plainNetworksOf } from "./plain-networks.ts";

/** A peer with a tunnel. */
export interface TunnelledPeer extends DesiredTunnelPeer {
  readonly peerIndex: number;
  readonly link: string;
  readonly vni: number;
  readonly plain: PlainNetworks;
}

/** VXLAN over IPv6: 40 bytes of IP, 8 of UDP, 8 of VXLAN, 14 of Ethernet. */
const VXLAN_OVERHEAD = 70;
/**
 * The MTUs that the VXLAN device of a peer may have, in descending order. The first fits a path of 1,500 bytes, and the last
 * is the minimum for IPv6. WireGuard pads its packets to multiples of 16 bytes, so values in between gain nothing.
 */
export const INNER_MTUS = [1350, 1338, 1322, 1306, 1280] as const;
/**
 * The MTUs whose probes must arrive unfragmented. The smallest MTU is exempt: on an even narrower path, fragmenting
 * large packets is better than sending all packets over TCP.
 */
export const UNFRAGMENTED_MTUS: readonly number[] = INNER_MTUS.slice(0, -1);
/** The nftables set of the endpoints from which a packet of this MTU has recently arrived in fragments. */
export const fragmentSendersSet = (family: 4 | 6, mtu: number): string => `fragmented${family}_${mtu}`;
/** The size of an inner packet after VXLAN encapsulation, as WireGuard receives it. A plain packet may be as large. */
export const tunnelBytes = (innerBytes: number): number => innerBytes + VXLAN_OVERHEAD;

/** The owner of objects that all tunnels share. */
export const TUNNEL_OWNER = "tunnel";

/** Returns the peers of active services that can have a tunnel, and why the others cannot. */
export function tunnelledPeers(
  plan: NetworkPlan,
  table: RouteTable,
  hostInfo: HostInfo,
  config: HostConfig,
): { peers: TunnelledPeer[]; faults: ScopedFault[] } {
  const peersById = new Map(plan.peers.map((peer) => [peer.peer_id, peer]));
  const live = plan.services.filter((service) => service.refuse === undefined);
  // In the host's namespace, firewalls and the leak guard know the users' packets by their VXLAN devices.
  const plainByPeer = config.hasInnerNamespace ? plainNetworksOf(table, hostInfo.plain) : undefined;
  const peerIdByVni = new Map<number, string>();
  const peers: TunnelledPeer[] = [];
  const faults: ScopedFault[] = [];
  for (const peerId of [...new Set(live.map((service) => service.peer_id))].sort()) {
    const found = tunnelledPeer(plan.peer_id, peerId, peersById.get(peerId), hostInfo, config, peerIdByVni);
    const plain = plainByPeer?.get(peerId) ?? NO_PLAIN_NETWORKS;
    if (!("code" in found)) peers.push({ ...found, ...meteredEnd(plan, peersById.get(peerId)), plain });
    else {
      const own = live.filter((service) => service.peer_id === peerId);
      faults.push(...own.map((service) => stopping("tunnel", found, service.service_id)));
    }
  }
  return { peers, faults };
}

function meteredEnd(plan: NetworkPlan, peer: PlanPeer | undefined): Pick<DesiredTunnelPeer, "metered"> {
  if (plan.is_metered === true) return { metered: "here" };
  return peer?.is_metered === true ? { metered: "there" } : {};
}

export interface TunnelParts {
  readonly tunnel?: DesiredTunnel;
  readonly links: DesiredLink[];
  readonly addresses: DesiredAddress[];
  readonly neighbours: DesiredNeighbour[];
  readonly routes: DesiredRoute[];
  readonly rules: DesiredRule[];
  readonly sysctls: DesiredSysctl[];
}

/** The WireGuard interface, and inside it one VXLAN device with routes for each peer. */
export function tunnelParts(
  ownPeerId: string,
  peers: readonly TunnelledPeer[],
  hostInfo: HostInfo,
  config: HostConfig,
): TunnelParts {
  if (peers.length === 0) return { links: [], addresses: [], neighbours: [], routes: [], rules: [], sysctls: [] };
  const name = config.tunnelInterface;
  const own = overlayAddress(ownPeerId);
  const per = peers.map((peer) => partsOfPeer(ownPeerId, peer, hostInfo, config));
  const plainRoutes = peers.flatMap((peer) => plainRoutesTo(peer, hostInfo, config));
  const links: DesiredLink[] = [
    { kind: "given", name, alias: `${ALIAS_PREFIX}tunnel`, mtu: tunnelBytes(INNER_MTUS[0]), owner: TUNNEL_OWNER },
    ...per.flatMap((parts) => parts.links),
  ];
  return {
    tunnel: { name, listenPort: config.tunnelPort, overlayAddress: own, peers },
    links,
    sysctls: links.flatMap(({ name: link, owner }) => [
      { path: disableIpv6Path(link), value: "0", isForeign: false, owner },
      { path: `net/ipv4/conf/${link}/rp_filter`, value: "0", isForeign: false, owner },
    ]),
    addresses: [{ link: name, cidr: `${own}/128`, owner: TUNNEL_OWNER }],
    neighbours: per.flatMap((parts) => parts.neighbours),
    routes: [
      // Keep packets to the overlay from leaving through another interface while the tunnel is down.
      { family: 6, type: "unreachable", destination: OVERLAY_NETWORK, metric: LAST_RESORT_METRIC, owner: TUNNEL_OWNER },
      ...per.flatMap((parts) => parts.routes),
      ...plainRoutes,
    ],
    rules: [...new Set(plainRoutes.map(({ family }) => family))].flatMap(plainRules),
  };
}

const vxlanMtuOf = (peerId: string, { pathMtus }: HostInfo): number => pathMtus.get(peerId) ?? INNER_MTUS[0];

function plainRoutesTo({ peerId, plain }: TunnelledPeer, hostInfo: HostInfo, config: HostConfig): DesiredRoute[] {
  return plain.offered.map((destination) => ({
    family: destination.includes(":") ? 6 : 4,
    table: PLAIN_TABLE,
    type: "unicast",
    destination,
    link: config.tunnelInterface,
    mtu: tunnelBytes(vxlanMtuOf(peerId, hostInfo)),
    owner: peerId,
  }));
}

/** A plain packet that finds no route in this table continues to its peer's table, and so to VXLAN. */
function plainRules(family: 4 | 6): DesiredRule[] {
  return [ENTRY_ROLE, EXIT_ROLE].map((role) => ({
    family,
    priority: RULE_PRIORITY.plain,
    action: `lookup ${PLAIN_TABLE}`,
    mark: role | PLAIN_BIT,
    mask: 0xf,
    owner: TUNNEL_OWNER,
  }));
}

function tunnelledPeer(
  ownPeerId: string,
  peerId: string,
  peer: PlanPeer | undefined,
  hostInfo: HostInfo,
  config: HostConfig,
  peerIdByVni: Map<number, string>,
): Omit<TunnelledPeer, "plain"> | Fault<"traffic_not_carried" | "wireguard_failed"> {
  const peerIndex = hostInfo.allocations.peers.taken[peerId];
  if (peer === undefined || peerIndex === undefined) return notCarried({ cause: "peer_unknown", unknown_id: peerId });
  if (hostInfo.missingWireguard !== undefined) return fault("wireguard_failed", { cause: hostInfo.missingWireguard });
  if (!familiesOf(hostInfo).includes(6)) return notCarried({ cause: "no_ipv6" });
  const link = vxlanName(peerId);
  for (const name of [config.tunnelInterface, ...(config.hasInnerNamespace ? [] : [link])]) {
    if (hostInfo.links.some((found) => found.name === name && !found.isOurs && !isOwnTunnel(found, config))) {
      return notCarried({ cause: "foreign_link", link: name });
    }
  }
  if (peer.tunnel === undefined) return notCarried({ cause: "peer_without_tunnel", peer_name: peer.name });
  const { port } = peer.tunnel;
  const direct = peer.addresses.map((address) => ({ address, port }));
  // The links to the peer can carry the tunnel's packets, too.
  const links = peer.pegasus === undefined ? [] : [{ address: "127.0.0.1", port: packetPort(peerIndex) }];
  const [endpoint, ...alternatives] = [...direct, ...links];
  if (endpoint === undefined) return notCarried({ cause: "peer_without_address", peer_name: peer.name });
  const vni = pairVni(ownPeerId, peerId);
  const other = peerIdByVni.get(vni);
  if (other !== undefined) return notCarried({ cause: "vni_taken", vni: String(vni), other_peer_id: other });
  peerIdByVni.set(vni, peerId);
  return {
    peerId,
    peerIndex,
    link,
    vni,
    overlayAddress: overlayAddress(peerId),
    publicKey: peer.tunnel.public_key,
    endpoint,
    alternatives,
  };
}

/** Recognises the tunnel's interface by name and type, because it has no alias just after its creation. */
function isOwnTunnel(link: HostLink, config: HostConfig): boolean {
  return link.name === config.tunnelInterface && isTunnelLink(link);
}

function partsOfPeer(
  ownPeerId: string,
  { peerId, peerIndex, link, vni, overlayAddress: remote }: TunnelledPeer,
  hostInfo: HostInfo,
  config: HostConfig,
): Pick<TunnelParts, "links" | "neighbours" | "routes"> {
  const table = tunnelTable(peerIndex);
  const lower = config.tunnelInterface;
  const families = [4, 6] as const;
  return {
    links: [
      {
        kind: "vxlan",
        name: link,
        alias: `${ALIAS_PREFIX}${peerId}`,
        vni,
        local: overlayAddress(ownPeerId),
        remote,
        lower,
        mac: overlayMac(ownPeerId),
        mtu: vxlanMtuOf(peerId, hostInfo),
        owner: peerId,
      },
    ],
    neighbours: families.map((family) => ({
      link,
      address: VXLAN_GATEWAY[family],
      mac: overlayMac(peerId),
      owner: peerId,
    })),
    routes: [
      { family: 6, type: "unicast", destination: `${remote}/128`, link: lower, owner: peerId },
      // VXLAN's outer packets inherit the inner packet's mark. They must not enter the device again.
      { family: 6, table, type: "throw", destination: OVERLAY_NETWORK, owner: peerId },
      ...families.map((family) => ({
        family,
        table,
        type: "unicast" as const,
        destination: "default",
        gateway: VXLAN_GATEWAY[family],
        link,
        owner: peerId,
      })),
    ],
  };
}
