/**
 * The times of `resolver`.
 *
 * A query is repeated within its limit. A translator retires later than the next poll.
 */

export const CHECKS_TIMING = {
  /** For a server at this site. The path's profile has the interval for other servers. */
  localProbeEveryMs: 5_000,
};

export const DNSMASQ_GROUP_TIMING = {
  /** The pause after a failed start. */
  retryAfterMs: 3_000,
  /** A killed process frees its port within this time. */
  exitMs: 100,
  /** The first dnsmasq may still send queries to a translator until it has read its new files. */
  retireAfterMs: 2_000,
};

export const QUERY_TIMING = {
  retryAfterMs: 1_000,
  limitMs: 3_000,
};

export const RESOLVER_TIMING = {
  /** The kernel reports neither a new socket nor every change of resolv.conf. */
  pollEveryMs: 1_000,
};
