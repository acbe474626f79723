/**
 * The times of `pegasus`.
 *
 * The times of flows and of peers stand in those folders.
 */

/** On a shorter path, the delay from pacing is not noticeable. */
export const SHORTEST_PATH_MS = 3;

export const PEGASUS_CONTROL_TIMING = {
  drainMs: 3_000,
};

export const CONTROLLER_TIMING = {
  /** A yielding link's window is lifted after this time without a queue. */
  calmMs: 5000,
};

export const DELAY_WINDOW_TIMING = {
  /** How long an overflow of the path's queue limits the window. */
  overflowMs: 4000,
};

export const DRAIN_TIMING = {
  /** A delay must have lasted for this long before a drain. */
  standingMs: 400,
  /** The time between the drains of a short path whose delay lasts. */
  steadyPeriodMs: 2048,
};

export const PATH_ESTIMATOR_TIMING = {
  /** A shift restores the best rate of one or two such periods. */
  bestRateMs: 8000,
};

export const ROUND_TRIP_TIMING = {
  /** A delay up to this value is noise. */
  noiseMs: 8,
  /** The time constant of the mean round trip, which lowers the floor. It averages the jitter out. */
  meanMs: 300,
  /** A measurement of the floor takes the shortest round trip of this time. */
  measureMs: 80,
};

export const FLIGHT_METER_TIMING = {
  /** A longer stall is an outage, which no queue could bridge. */
  longestStallMs: 300,
  stallFadesMs: 3000,
  /** The time constant of the rate's mean and of its variation. */
  variationMs: 1000,
};

export const DELIVERY_METER_TIMING = {
  /** A shorter measurement would mistake the burst of a token bucket for the path's rate. */
  shortestSpanMs: 50,
  /** Jitter lengthens a measurement up to this time. */
  longestSmoothingMs: 250,
  /** A backlog that two samples this far apart have found counts as continuous. */
  longestGapMs: 50,
  /** A queue that has lasted for this long shows that the path is full. */
  standingMs: 40,
};

export const PACING_TIMING = {
  /** After a shorter pause, BBR continues with its model of the path. */
  restMs: 1000,
  /** The time that the measurement of a pace takes, beyond a round trip. */
  verdictMs: 100,
  /** On a shorter path, a retransmission arrives about as soon as a replay of the transfer. */
  replayFromMs: 50,
};

export const TLS_LINK_TIMING = {
  /** The kernel may hold as much unsent data as the link sends in one round trip, within these bounds. */
  minUnsentMs: 15,
  maxUnsentMs: 50,
  /** The assumed round trip of an indirect link. It lets receive windows grow enough for two long paths. */
  indirectRoundTripMs: 100,
};

export const FAIR_SHARES_TIMING = {
  /** An exit does not report when it has room again, so the entry retries after this time. */
  exitRetryMs: 60_000,
};

export const LIMITER_TIMING = {
  /** A busy host may run this process late by this much. The burst compensates for the delay. */
  burstSeconds: 1 / 20,
};

export const RECEIVE_BUFFER_TIMING = {
  /** Up to this round trip, the largest buffer carries several Gbit/s. */
  nearMs: 1,
  /** With this value, the doubled buffer and the read that waits behind it together hold 50 ms of data. */
  queueMs: 12.5,
};
