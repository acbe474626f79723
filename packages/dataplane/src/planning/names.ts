/** Names and numbers of the data plane's own objects in the kernel, and the paths of the sysctls that it uses. */

/** The nftables table, of the family `inet`. */
export const NFT_TABLE = "arctic";

/** The table that `nft flush ruleset` spares. It outlives an upgrade, so it keeps its released name. */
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

/** Prefix of the alias of our links. The data plane never changes a link without it. */
export const ALIAS_PREFIX = "arctic:";

/** The rules of the inner part. They select our own marks alone. */
export const RULE_PRIORITY = { tproxy: 1, tunnel: 2 } as const;

/** The metric of the `unreachable` routes that stand behind ours. */
export const LAST_RESORT_METRIC = 4_000_000;

/** On the host: leads into the veth. */
export const VETH_TABLE = 60_998;
/** In the inner namespace: leads to the host, for connections that it masquerades. */
export const MASQUERADE_TABLE = 60_999;

/** The WireGuard interface that devices join, in the host's namespace. */
export const DEVICE_LINK = "arctic-dev";
/** On the host: the routes to devices, and their refusal for packets that no rule has seen. */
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
/** The UDP port inside the tunnel at which each peer returns packets, so that others learn which sizes pass. */
export const PATH_PROBE_PORT = 51_842;
/** The largest packet inside WireGuard on the narrowest path, with its padding. The links carry a narrower path's packets. */
export const NARROWEST_TUNNEL_BYTES = 1360;

/** 14 characters. The end of a peer id is derived from its key. */
export const vxlanName = (peerId: string): string => VXLAN_PREFIX + peerId.slice(-10);
/** 13 characters, because udhcpc cannot send ARP probes on a link with a longer name. The end of a service id is random. */
export const serviceLinkName = (serviceId: string): string => SERVICE_LINK_PREFIX + serviceId.slice(-9);

/** The first group of the packet log that may be taken, and how many follow it. Other programs use such groups, too. */
export const PACKET_LOG_GROUPS = { first: 9700, count: 100 } as const;

/**
 * Pegasus accepts a connection at these addresses if its exit has connected already. They belong to no interface. The port is
 * that of all captured connections. While a data plane is being replaced, the old and the new one have different groups.
 */
export function connectedListener(packetLogGroup: number): Readonly<Record<4 | 6, string>> {
  const number = packetLogGroup - PACKET_LOG_GROUPS.first + 2;
  return { 4: `127.0.0.${number}`, 6: `::${number}` };
}

/** The payload of a trace's ping in a client's name, as hexadecimal digits. */
export const TRACE_PAYLOAD = "4172637469635472";

/** The first bytes of the STUN transaction id of an uplink's probe, and so of its answer, as hexadecimal digits. */
export const LINE_PROBE_PREFIX = "6c696e65";

/** The user id of Pegasus' workers. It is below systemd's dynamic range, and no distribution assigns it. */
export const WORKER_UID = 60961;

/** Whether TCP probes for the path MTU: 0 never, 1 when packets get lost, 2 always. */
export const TCP_MTU_PROBING = "net/ipv4/tcp_mtu_probing";

/** Whether new conntrack entries count their bytes, and whether they note their start. */
export const CONNTRACK_ACCOUNTING = ["net/netfilter/nf_conntrack_acct", "net/netfilter/nf_conntrack_timestamp"];

/** Whether new conntrack entries report their creation and destruction: 0 never, 1 always, 2 if a program listens. */
export const CONNTRACK_EVENTS = "net/netfilter/nf_conntrack_events";

/** Whether a socket that closes leaves the connections that it has not accepted to others on its port. Since Linux 5.14. */
export const TCP_MIGRATION = "net/ipv4/tcp_migrate_req";

/** Seconds for which connection tracking remembers a UDP flow with few packets. */
export const UDP_TIMEOUT = "net/netfilter/nf_conntrack_udp_timeout";

/** The HTB class of a service. `meta priority` selects it. */
export const classId = (serviceIndex: number): string => `1:${serviceIndex.toString(16)}`;
