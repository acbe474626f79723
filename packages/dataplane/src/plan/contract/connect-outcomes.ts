/** The outcomes of a service's TCP connections. Each connection is counted once, when it is established or has failed. */
export const CONNECT_OUTCOMES = [
  "connected",
  /** The destination sent a reset. */
  "refused",
  /** The exit has no route to the destination. */
  "unreachable",
  /** The destination did not answer the exit. */
  "timed_out",
  /** The exit could not attempt the connection. */
  "failed",
  /** The exit's service or its exit policy does not allow it. */
  "not_admitted",
  /** The service refuses traffic, or there is no link to the other end. */
  "not_carried",
  /** The client closed the connection first. */
  "cancelled",
] as const;
export type ConnectOutcome = (typeof CONNECT_OUTCOMES)[number];

/** The number of connections by outcome. Outcomes that never occurred are absent. */
export type Connects = Readonly<Partial<Record<ConnectOutcome, number>>>;
