/** The registry of Arctic's packet marks, conntrack labels and conntrack zones, in both namespaces. */

/**
 * The packet and connection mark in the inner namespace, 32 bits:
 *
 *     ssssssss ssssssss pppppppp pppprrrr
 *     service index     peer index   role
 *
 * The role is one bit: 1 goes to Pegasus (all other bits are zero), 2 was captured at an entry, 4 may leave at an exit,
 * 8 is refused. The peer index selects the routing table. It is also the conntrack zone of a service's flows from the peer.
 */

export const TPROXY_MARK = 0x1;
export const ENTRY_ROLE = 0x2;
export const EXIT_ROLE = 0x4;
export const REFUSE_ROLE = 0x8;
/** The exit role without a peer: the host masquerades the connection. */
export const MASQUERADE_MARK = 0x4;
/** Added to a packet's entry or exit role while the packet is routed into plain WireGuard. */
export const PLAIN_BIT = 0x1;
export const PEER_MASK = 0x0000fff0;

export const MAX_PEER_INDEX = 0xfff;
export const MAX_SERVICE_INDEX = 0xffff;

export const serviceMark = (serviceIndex: number, peerIndex: number, role: number): number =>
  serviceIndex * 0x10000 + peerIndex * 0x10 + role;

/** Pegasus reinjects a connection's SYN with this mark to make the kernel refuse the connection. */
export const REFUSED_MARK = serviceMark(MAX_SERVICE_INDEX, 0, TPROXY_MARK);

/** The connection mark of a flow between a device and a mapped address of its own site. It has no role, and names no peer. */
export const MAPPED_DEVICE_MARK = serviceMark(MAX_SERVICE_INDEX, 0, 0);

/** The connection mark of a transparent connection to a program of the exit, if the exit has no inner namespace. */
export const OWN_SERVER_MARK = serviceMark(MAX_SERVICE_INDEX - 1, 0, TPROXY_MARK);

/** Added to the mark of an exit's socket that must not complete its handshake. It has no role, and names no peer. */
export const HANDSHAKE_ONLY_MARK = serviceMark(MAX_SERVICE_INDEX - 2, 0, 0);

/** A placeholder mark for several services, until the client's address selects one of them. It names no peer. */
export const sharedMark = (number: number): number => serviceMark(number, 0, ENTRY_ROLE);

export const peerMark = (peerIndex: number): number => peerIndex * 0x10;

/**
 * The packet priority that names the peer from which a packet has come, in nft's notation. It equals the peer's mark,
 * so it selects no class of a queue, and the default band.
 */
export const peerTag = (peerIndex: number): string => `0:${peerMark(peerIndex).toString(16)}`;

/**
 * The bits of a packet mark that Arctic uses in the host's namespace, from the first hook until the packet is routed.
 * Other programs also use marks, so Arctic does not change connection marks there. Cilium keeps a pod's identity in the
 * upper half and allocates no identity below 256, so the highest byte of Arctic's marks is zero.
 */
export const HOST_MARK_MASK = 0xfff00000;

/** All of Arctic's marks have this bit, so one test passes over all other packets. */
export const HOST_MARK_BIT = 0x00800000;

export const HOST_MARK = {
  /** Routes a reply through the LAN's router. */
  router: 0x00b00000,
  /** Lets the packet use the routes to devices. The mark proves that the chains that enforce the rules exist. */
  device: 0x00c00000,
  /**
   * Routes the packet into the veth, unless it came from there. Packets from the veth also carry this mark, so that a
   * reverse path filter finds their source behind the veth.
   */
  veth: 0x00d00000,
  /** Routes the packet into the veth, even if it came from there. */
  hairpin: 0x00e00000,
  /** Leaves the packet to the host's own routes. */
  ordinary: 0x00f00000,
} as const;

/** Bits of conntrack's 128 labels. Entries outlive an upgrade, so a bit keeps its meaning. */
export const LABEL = {
  /** The connection's first packet came through the LAN's router. */
  viaRouter: 117,
  /** A later packet of such a connection came directly from the client. */
  pastRouter: 118,
  /** Source NAT has given the connection the host's address in a LAN. */
  lanSource: 119,
  /** The connection came out of the veth, so its replies go back there. */
  fromVeth: 120,
  /** The host masquerades the connection. */
  masqueraded: 121,
  /** A server answers a client of an exit from another port. The first packet goes into the veth. */
  toVeth: 122,
  /**
   * The connection came from a service's destination through another interface, so its replies take the ordinary
   * routes.
   */
  outside: 123,
  /** The connection's first packet went into the veth. */
  captured: 124,
  /** The connection's first packet came from a service's own interface. */
  ofInterface: 125,
  /** A trace's ping from a client's address. */
  traced: 126,
  /** One end of the connection is a device of this host. */
  device: 127,
} as const;

/** The host's conntrack zone for connections that come out of the veth. */
export const VETH_ZONE = 0x6161;

/** The host's conntrack zone for frames that only cross a bridge, on their way to or from another site or a device. */
export const BRIDGE_ZONE = 0x6162;

export const markText = (mark: number): string => `0x${mark.toString(16).padStart(8, "0")}`;
