/**
 * The times of `activity`.
 *
 * A path's silence and one survey add up to the interval of gossip's pings.
 */

export const ACTIVITY_METER_TIMING = {
  surveyEveryMs: 500,
  idleSurveyEveryMs: 1_000,
  /** Each change of the idle paths changes Pegasus's whole plan, so the pause between changes grows with the peers. */
  idleChangeMsPerPeer: 20,
};

export const PATH_ACTIVITY_TIMING = {
  /** A path counts as busy for this long after this host has sent the users' last packet. */
  busyMs: 3_000,
  /** A path is idle after this long without users' traffic in either direction. */
  idleMs: 45_000,
  /** A lone exchange follows a pause that is shorter than the interval of the resolver's probes, and spans two readings. */
  loneExchange: { afterMs: 20_000, withinMs: 1_500 } as const,
  /** Added to the time between two readings, this matches the usual interval of gossip's pings. */
  silenceMs: 2_500,
};

export const PATH_CHECKS_TIMING = {
  /** A check takes about this long, so further causes within this time start no other check. */
  checkEveryMs: 2_000,
};

export const PROBE_BUDGET_TIMING = {
  /** The time constants of the rates. A watch follows the slow rate, because starting and ending it changes the plan. */
  rateMs: { fast: 2_000, slow: 10_000 } as const,
};

export const KNOWN_RATES_TIMING = {
  /** A transfer changes its path's rate for a few round trips. */
  settleMs: 3_000,
  saveEveryMs: 10_000,
};
