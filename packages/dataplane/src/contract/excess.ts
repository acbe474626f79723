/** What the kernel's rules and the workers agree on about clients that exceed their share of Pegasus. */

/** What a client has taken too much of. `rate` is the kernel's meter, and the workers count the others. */
export const SHARED_RESOURCES = ["rate", "attempts", "accept_queue", "descriptors", "memory"] as const;
export type SharedResource = (typeof SHARED_RESOURCES)[number];

/** A client that has exceeded its share. */
export interface ExcessClient {
  readonly address: string;
  readonly resource: SharedResource;
  /** When it last did so, in milliseconds since the epoch. */
  readonly at: number;
}

/** The token bucket of each client's connection attempts. Connections to a server that has just answered do not count. */
export const ATTEMPT_RATE = { perSecond: 250, burst: 500 } as const;

/** The prefix with which the kernel logs a sample of the SYNs that it keeps away from Pegasus. */
export const EXCESS_LOG_PREFIX = "excess";

/**
 * A worker may not change nftables. It sends an empty IP packet with one of these protocol numbers (RFC 3692), and a rule in the
 * output hook updates a set and drops the packet.
 */
export const SIGNAL_PROTOCOL = {
  /** The packet's destination is a client that exceeds its share. */
  excess: 253,
  /** The packet's mark names a leg whose exit takes TCP only from Pegasus. */
  proxyOnly: 254,
} as const;
