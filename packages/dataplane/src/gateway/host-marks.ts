/**
 * Marks and connection labels in the host's namespace. Other programs use marks, too. So a mark of ours takes only the highest
 * twelve bits, and only from the first hook until the packet is routed. A connection's mark is never changed. Cilium keeps a pod's
 * identity in the upper half, and allocates none below 256. So the highest byte of ours is zero.
 */

export const HOST_MARK_MASK = 0xfff00000;

export const HOST_MARK = {
  /**
   * Routes the packet into the veth, unless it came from there. Packets from the veth have it, too: a reverse path filter then
   * finds that their source is behind the veth.
   */
  veth: 0x00d00000,
  /** Routes the packet into the veth, also if it came from there. */
  hairpin: 0x00e00000,
  /** Leaves the packet to the host's own routes. */
  ordinary: 0x00f00000,
  /** Lets the packet find the routes of devices. The mark proves that the chains which enforce the rules exist. */
  device: 0x00c00000,
} as const;

/** The payload of a trace's ping in a client's name, as hexadecimal digits. */
export const TRACE_PAYLOAD = "4172637469635472";

/** Bits of conntrack's 128 labels. */
export const LABEL = {
  /** A trace's ping in a client's name. */
  traced: 126,
  /** The connection came out of the veth, so its replies go back there. */
  fromVeth: 120,
  /** A server answers a client of an exit from another port. The first packet goes into the veth. */
  toVeth: 122,
  /** The connection came from a service's destination by another link, so its replies take the ordinary routes. */
  outside: 123,
  /** A route took the connection's first packet into the veth. */
  captured: 124,
  /** A service's own interface did so. */
  ofInterface: 125,
} as const;

/** The conntrack zone of connections that come out of the veth. */
export const VETH_ZONE = 0x6161;
