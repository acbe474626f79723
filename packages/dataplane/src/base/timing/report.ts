/** The times of `report`. */

export const EXCESS_FAULTS_TIMING = {
  /** A client is reported for this long after it last exceeded its share. */
  reportedMs: 60_000,
};

export const OBSERVER_TIMING = {
  /** How long to cache the host's health, because reading it takes several files. */
  healthEveryMs: 30_000,
  /** How long to cache the search for lost replies, which may run a program. */
  repliesEveryMs: 3_000,
};
