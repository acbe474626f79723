/**
 * The times of `diagnose`.
 *
 * The probes of a client end within the limit of the whole inspection.
 */

export const CLIENT_PROBES_TIMING = {
  /** The time to wait after each probe. */
  waitsMs: [50, 450, 1_500],
  connectLimitMs: 2_000,
};

export const ENDPOINT_HOPS_TIMING = {
  echoIntervalS: 0.2,
};

export const FIND_CONFLICTS_TIMING = {
  searchEveryMs: 15_000,
};

export const KERNEL_MODULES_TIMING = {
  retryMs: 60_000,
};

export const ROUTER_WATCH_TIMING = {
  /** The time to wait after each series of probes. */
  waitsMs: [100, 900],
  /** Linux reports an unused address after three ARP requests, which are a second apart. */
  distantWaitsMs: [100, 900, 2_500],
  /** The limits of the pause between two rounds. Within them, it is a share of the time for which a doubt has lasted. */
  soonestMs: 3_000,
  latestMs: 60_000,
  shareOfAge: 0.05,
  /** A route to this host's former address keeps working until the router's ARP entry for it fails. */
  afterMoveMs: 120_000,
};

export const ROUTING_LOOPS_TIMING = {
  /** A loop counts as fixed after this long without another looping connection. */
  reportedMs: 10 * 60_000,
};

export const INSPECTION_TIMING = {
  /** Leaves enough time to answer the user within five seconds. */
  probeLimitMs: 3_500,
};
