/** Definitions that the kernel's rules and the workers share, for clients that exceed their share of Pegasus. */

/** The resources of which a client can use too much. The kernel meters `rate`, and the workers count the others. */
export const SHARED_RESOURCES = ["rate", "attempts", "accept_queue", "descriptors", "memory"] as const;
export type SharedResource = (typeof SHARED_RESOURCES)[number];

/** A client that has exceeded its share. */
export interface ExcessClient {
  readonly address: string;
  readonly resource: SharedResource;
  /** When the client last exceeded its share, in milliseconds since the epoch. */
  readonly at: number;
}

/** The token bucket of each client's connection attempts. Connections to a server that has just answered do not count. */
export const ATTEMPT_RATE = { perSecond: 250, burst: 500 } as const;

/** The log prefix for the sampled SYNs that the kernel diverts from Pegasus. */
export const EXCESS_LOG_PREFIX = "excess";

/**
 * A worker has no permission to change nftables. To report a client that exceeds its share, it sends the client an empty
 * IP packet with this protocol number (RFC 3692). A rule in the output hook updates a set and drops the packet.
 */
export const EXCESS_SIGNAL_PROTOCOL = 253;
