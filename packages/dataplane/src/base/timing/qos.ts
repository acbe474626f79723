/** The times of `qos`. */

export const BANDWIDTH_ALLOCATOR_TIMING = {
  everyMs: 100,
};

export const BULK_YIELD_TIMING = {
  /** The workers forget a decision unless it is repeated. */
  repeatEveryMs: 1000,
};
