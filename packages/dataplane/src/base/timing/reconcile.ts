/**
 * The times of `reconcile`.
 *
 * The longest pause between repairs is a multiple of the interval between checks.
 */

export const ADDRESS_OWNERS_TIMING = {
  /** An address that returns within this time is not probed again, because the probe would prolong the outage. */
  keepClaimMs: 60_000,
};

export const CHANGES_TIMING = {
  /** The burst is 20 ms at the full rate, but at least a few full-size packets. */
  burstS: 0.02,
  /** The longest wait in a class's queue. The queue still holds two full packets. */
  queueS: 0.05,
};

export const KERNEL_GUARD_TIMING = {
  checkEveryMs: 100,
  /** While the whole site is idle, no connection waits for the repair. */
  idleCheckEveryMs: 500,
  /**
   * The longest pause between repairs. If other programs change the kernel constantly, the pauses limit repairs to a
   * tenth of the time, up to this maximum.
   */
  maxPauseMs: 800,
};

export const MATCH_EXPIRY_TIMING = {
  /** Timers do not follow the wall clock, which may be stepped. Compare with the wall clock at least this often. */
  maxDelayMs: 10_000,
};

export const RECONCILER_TIMING = {
  /**
   * The delay before a second search for outdated flows. On a busy host, a packet in flight during a change may recreate
   * an outdated conntrack entry.
   */
  secondLookMs: 1_000,
  rereadMsPerLink: 1_000,
};
