/**
 * The times of `repair`.
 *
 * A link's sample outlasts several surveys. A path is forgotten only after its phases have ended.
 */

export const DUPLICATE_BUDGET_TIMING = {
  /** A standing queue of this length means that the path has no spare capacity. */
  fullQueueMs: 20,
  /** The bucket holds the budget of this time, and at least two full-size packets. */
  depthMs: 300,
};

export const HEADROOM_TEST_TIMING = {
  retestEveryMs: 40,
};

export const LOSS_REPAIR_TIMING = {
  surveyEveryMs: 500,
  forgetAfterMs: 600_000,
};

export const PATH_LOSS_TIMING = {
  /** The shortest intervals between probes. The probe budget lengthens those of routine probes. */
  probeEveryMs: { burst: 10, unansweredBurst: 100, lossy: 50, otherwise: 500 } as const,
  /** A burst waits this long for the answers to its last probes. */
  lastAnswerMs: 2_000,
  /** The pause after a burst that found no random loss, and the lifetime of a ceiling. Both double with each repetition. */
  pauseMs: { first: 2_000, longest: 60_000 } as const,
  ceilingMs: { first: 180_000, longest: 900_000 } as const,
  ceilingSettlesMs: 3_000,
  /** How long these phases last without new evidence of random loss. */
  lifetimeMs: { lossy: 300_000, unprobed: 60_000 } as const,
  /** A link's sample shows for this long that the links use this address, and whether they carry a download. */
  sampleLastsMs: 3_000,
  /** A download that fills a queue of this length overflows it at times, and yields to the duplicates. */
  downloadQueueMs: 10,
};

export const PROBE_HISTORY_TIMING = {
  /** The base delay is the minimum of the current and the previous period, so it follows a route change. */
  basePeriodMs: 600_000,
  /** Delay variation up to these values is not a queue. Without a download, a path may jitter by a tenth of its round trip. */
  jitterMs: { besideDownload: 1.5, least: 3, most: 10 } as const,
};

export const SPARSE_PROBES_TIMING = {
  /** The shortest time between two probes. */
  probeEveryMs: { clean: 2_000, suspected: 100 } as const,
  suspectedForMs: 10_000,
};

export const TRANSFER_REPLAY_TIMING = {
  /** A transfer has ended after this silence, which exceeds the delay of a batch of logged packets. */
  leastSilenceMs: 15,
  /** The peer's reports of a replay's packets arrive within this time. */
  masksLossMs: 2_000,
};
