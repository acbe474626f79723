/** Names and numbers of the data plane's own objects in the kernel, and the paths of the sysctls that it uses. */

import { PACKET_LOG_GROUPS } from "../../base/linux/netlink/packet-log-groups.ts";

/** The nftables table, of the family `inet`. */
export const NFT_TABLE = "arctic";

/** The table that survives `nft flush ruleset`. It also outlives an upgrade, so it keeps its released name. */
export const RETURN_PATH_TABLE = "arctic_way_back";

/** The table that moves the tunnel between uplinks. */
export const UPLINKS_TABLE = "arctic_uplinks";

/** The table that logs the packets to duplicate. */
export const REPAIR_TABLE = "arctic_repair";

/** The `SO_PRIORITY` of the links that carry small flows: interactive. */
export const SMALL_FLOWS_PRIORITY = 6;

/** The routing protocol number of all our routes and rules. */
export const ROUTE_PROTOCOL = 97;

/** Prefix of VXLAN devices, one for each peer. Ten characters of the peer id follow. */
export const VXLAN_PREFIX = "arx-";
/** Prefix of MACVLAN interfaces, one for each service that needs one. Nine characters of the service id follow. */
export const SERVICE_LINK_PREFIX = "svc-";

/** Prefix of the alias of Arctic's interfaces. The data plane never changes an interface without it. */
export const ALIAS_PREFIX = "arctic:";

/** The priorities of the inner part's routing rules. These rules match only Arctic's own marks. */
export const RULE_PRIORITY = { tproxy: 1, plain: 1, tunnel: 2 } as const;

/** The metric of the `unreachable` routes that back up Arctic's routes. */
export const LAST_RESORT_METRIC = 4_000_000;

/** On the host: leads into each LAN through that LAN's router. */
export const ROUTER_TABLE = 60_994;
/** In the inner namespace: leads into plain WireGuard. */
export const PLAIN_TABLE = 60_995;
/** On the host: leads into the veth. */
export const VETH_TABLE = 60_998;
/** In the inner namespace: leads to the host, for connections that it masquerades. */
export const MASQUERADE_TABLE = 60_999;

/** The WireGuard interface that devices join, in the host's namespace. */
export const DEVICE_LINK = "arctic-dev";
/**
 * On the host: `open` has the routes to devices, and `closed` refuses packets that the access rules have not checked.
 */
export const DEVICE_TABLES = { open: 60_996, closed: 60_997 } as const;

const SERVICE_TABLES_FROM = 66_000;

/** Delivers packets for Pegasus to the host itself. */
export const TPROXY_TABLE = 61_000;
/** Leads into one peer's tunnel. The index is between 1 and 4095. */
export const tunnelTable = (peerIndex: number): number => TPROXY_TABLE + peerIndex;
/** Sends packets with a service interface's own address through that interface. */
export const serviceTable = (serviceIndex: number): number => SERVICE_TABLES_FROM + serviceIndex;

/** Sends what a service's interface forwards to the service's own next hop. */
export const nextHopTable = (serviceIndex: number): number => 2 * SERVICE_TABLES_FROM + serviceIndex;

/** The UDP port of VXLAN inside the tunnel. Reachable only through WireGuard. */
export const VXLAN_PORT = 51_841;
/** The UDP port inside the tunnel on which each peer echoes packets, so that other peers learn which sizes pass. */
export const PATH_PROBE_PORT = 51_842;
/**
 * The largest packet inside WireGuard on the narrowest supported path, including padding. On narrower paths, the links
 * carry the packets.
 */
export const NARROWEST_TUNNEL_BYTES = 1360;

/** The name of a peer's VXLAN device: 14 characters. The end of a peer id is derived from its key. */
export const vxlanName = (peerId: string): string => VXLAN_PREFIX + peerId.slice(-10);
/**
 * The name of a service's interface: 13 characters, because udhcpc cannot send ARP probes on an interface with a longer
 * name. The end of a service id is random.
 */
export const serviceLinkName = (serviceId: string): string => SERVICE_LINK_PREFIX + serviceId.slice(-9);

/**
 * The addresses at which Pegasus accepts a connection whose exit has already connected. They belong to no interface,
 * and use the same ports as all captured connections. While a data plane is being replaced, the old and the new data
 * plane have different groups.
 */
export function connectedListener(packetLogGroup: number): Readonly<Record<4 | 6, string>> {
  const number = packetLogGroup - PACKET_LOG_GROUPS.first + 2;
  return { 4: `127.0.0.${number}`, 6: `::${number}` };
}

/** The payload of a trace's ping from a client's address, as hexadecimal digits. */
export const TRACE_PAYLOAD = "4172637469635472";

/** The first bytes of the STUN transaction id in an uplink probe and its answer, as hexadecimal digits. */
export const UPLINK_PROBE_PREFIX = "6c696e65";

/** The user id of Pegasus' workers. It is below systemd's dynamic range, and no distribution assigns it. */
export const WORKER_UID = 60961;
/** The user id of the resolver's processes. */
export const RESOLVER_UID = 60962;

/** Whether TCP probes for the path MTU: 0 never, 1 when packets get lost, 2 always. */
export const TCP_MTU_PROBING = "net/ipv4/tcp_mtu_probing";

/** The ports that the kernel never chooses as ephemeral ports, in TCP and UDP of both families. */
export const RESERVED_PORTS = "net/ipv4/ip_local_reserved_ports";

/** Whether new conntrack entries count their bytes, and whether they record their start time. */
export const CONNTRACK_ACCOUNTING = ["net/netfilter/nf_conntrack_acct", "net/netfilter/nf_conntrack_timestamp"];

/** Whether new conntrack entries report their creation and destruction: 0 never, 1 always, 2 if a program listens. */
export const CONNTRACK_EVENTS = "net/netfilter/nf_conntrack_events";

/** Whether a closing listener passes its unaccepted connections to other listeners on its port. Since Linux 5.14. */
export const TCP_MIGRATION = "net/ipv4/tcp_migrate_req";

/** Seconds for which connection tracking remembers a UDP flow with few packets. */
export const UDP_TIMEOUT = "net/netfilter/nf_conntrack_udp_timeout";

/** The HTB class of a service. `meta priority` selects it. */
export const classId = (serviceIndex: number): string => `1:${serviceIndex.toString(16)}`;
/** The `SO_PRIORITY` of a bulk link in the first round trip of a transfer. Queues treat it like the default. */
export const TRANSFER_START_PRIORITY = 4;
