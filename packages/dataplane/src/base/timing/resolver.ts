/**
 * The times of `resolver`.
 *
 * A query is repeated within its limit. A replaced proxy retires later than the next poll.
 */

export const CHECKS_TIMING = {
  /** For a server at this site. The path's profile has the interval for other servers. */
  localProbeEveryMs: 5_000,
};

export const DAEMON_TIMING = {
  /** The pause after a failed start. */
  retryAfterMs: 3_000,
  /** A killed process frees its port within this time. */
  exitMs: 100,
  /** dnsmasq may still send queries to the previous proxy until it has read its new files. */
  retireAfterMs: 2_000,
};

export const PROXY_TIMING = {
  /** The C library repeats a query after five seconds, so a spare server answers its first attempt. */
  nextServerAfterMs: 2_000,
  /** dnsmasq forgets a query after ten seconds. */
  lastServerLimitMs: 6_000,
};

export const QUERY_TIMING = {
  retryAfterMs: 1_000,
  limitMs: 3_000,
};

export const RESOLVER_TIMING = {
  /** The kernel reports neither a new socket nor every change of resolv.conf. */
  pollEveryMs: 1_000,
};
