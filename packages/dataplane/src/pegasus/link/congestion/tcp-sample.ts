/** What the kernel tells the congestion controller about a link. */

/** The counters of a connection, from struct tcp_info. */
export interface TcpSample {
  /** The smoothed round-trip time, and the minimum of the last five minutes. */
  readonly roundTripMs: number;
  readonly leastRoundTripMs: number;
  readonly segmentBytes: number;
  /** The congestion window, and the slow-start threshold. */
  readonly windowBytes: number;
  readonly thresholdBytes: number;
  /** The bytes that are on the path: sent, and neither acknowledged nor lost. */
  readonly inFlightBytes: number;
  readonly unsentBytes: number;
  /** Whether the other side has acknowledged everything. */
  readonly isIdle: boolean;
  /** The time since the last data was sent. */
  readonly silentMs: number;
  /** Positions in the stream. */
  readonly sentBytes: number;
  readonly acknowledgedBytes: number;
  /** The segments that have arrived, including segments after a lost segment. The counter has 32 bits. */
  readonly deliveredSegments: number;
  /** The segments that were retransmitted, or wait for their retransmission. */
  readonly lostSegments: number;
}

/** BBR's view of the path, from struct tcp_bbr_info. */
export interface BbrModel {
  readonly bytesPerMs: number;
  /**
   * The pacing gain, a multiple of the rate. It is above 2 during startup, 1.25 in the regular probes, and otherwise at
   * most 1. After a restart, it is 0 until the first acknowledgement.
   */
  readonly gain: number;
}
