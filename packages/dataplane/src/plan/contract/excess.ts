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
 * A worker has no permission to change nftables. Instead it sends an empty IP packet with one of these protocol numbers
 * (RFC 3692), and a rule in the output hook updates a set and drops the packet.
 */
export const SIGNAL_PROTOCOL = {
  /** The packet's destination is a client that exceeds its share. */
  excess: 253,
  /** The packet's mark identifies a leg whose exit accepts TCP only from Pegasus. */
  proxyOnly: 254,
} as const;
