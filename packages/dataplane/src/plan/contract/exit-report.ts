/** An entry's view of the host at the other end of its services. */
export interface ExitReport {
  readonly peerId: string;
  readonly isAnswering: boolean;
  /**
   * Updated only when the path's round-trip time has doubled or halved, so that traffic does not flap between services.
   */
  readonly roundTripMs: number;
  /** Services whose networks the exit says it cannot reach. */
  readonly lostServiceIds: readonly string[];
}

/** By peer id. An exit without a report counts as usable. */
export type ExitReports = ReadonlyMap<string, ExitReport>;
