/**
 * The times of `uplinks`.
 *
 * An answer is awaited for longer than the first timeout. An uplink's failures are forgotten only after the longest patience.
 */

export const CHOICE_TIMING = {
  patienceMs: { first: 5_000, longest: 160_000 } as const,
  forgetMs: 600_000,
};

export const HEALTH_TIMING = {
  firstTimeoutMs: 1_500,
  minSlackMs: 60,
  unknownAfterMs: 5_000,
};

export const MONITOR_TIMING = {
  /**
   * How long answers must be overdue before an uplink is down. An idle host waits longer, because there is no hurry and
   * its round-trip estimates are older.
   */
  silenceMs: { busy: 100, idle: 1_000 } as const,
};

export const TCP_PROBE_TIMING = {
  /** The timeout expires before the kernel's second retransmission of the SYN. */
  connectMs: 2_500,
};

export const UDP_PROBES_TIMING = {
  answerMs: 5_000,
};

export const UPLINK_RATES_TIMING = {
  rateWindowMs: 2_000,
};

export const UPLINKS_TIMING = {
  surveyEveryMs: 250,
  inviteEveryMs: 5_000,
};
