/**
 * The times of `traffic`.
 *
 * Conntrack keeps a closed connection for 2 min. The meter reads more often than that, and reports are remembered for longer.
 */

export const FLOW_LINES_TIMING = {
  /**
   * A report is kept at least this long, to match the connection's second report. Conntrack keeps an unanswered SYN for
   * two minutes.
   */
  rememberMs: 3 * 60_000,
};

export const FLOW_RECORDER_TIMING = {
  /** The counters of open flows are written this often, and before each search. A crash of the host loses their later growth. */
  countersEveryMs: 5 * 60_000,
  /** Wait this long before logging, so that Pegasus can report a connection first. Its log line has more fields. */
  proxyReportMs: 1_000,
};

export const FLOW_WATCH_TIMING = {
  readEveryMs: 200,
};

export const TRAFFIC_METER_TIMING = {
  /** Each round reads the whole conntrack table, which keeps closed connections for two minutes. So the pause grows with the table. */
  pauseMs: { least: 10_000, longest: 30_000, perFlow: 0.5 } as const,
};
