import * as z from "zod";

/** The data of the flows on the links to one peer since the worker's last report. Control frames do not count. */
export const linkTrafficSchema = z.object({
  /** The fingerprint of the peer's certificate. */
  fingerprint: z.string(),
  sent: z.number().min(0),
  received: z.number().min(0),
  /** Whether a flow without bulk data was among the senders. */
  isInteractive: z.boolean(),
  /** Whether all of the data was the tunnel's packets, which the links carry if UDP is blocked. */
  isTunnelOnly: z.boolean().optional(),
});
export type LinkTraffic = z.infer<typeof linkTrafficSchema>;

export const activityReportSchema = z.object({
  /** How often the data plane has checked each path because it had reason to doubt the path. */
  peers: z.array(z.object({ peer_id: z.string(), checks: z.int().min(0) })),
  /** The peers whose paths are idle. The data plane's links watch these paths, so the agent need not. */
  idle_peer_ids: z.array(z.string()),
  /**
   * Present while the whole site is idle. It changes with every event that may change a report, so the agent can read
   * the other reports less often.
   */
  idle_revision: z.int().optional(),
  /** The implausible values that the data plane has dropped from its workers' reports since it started. */
  dropped_values: z.int().min(0),
});
export type ActivityReport = z.infer<typeof activityReportSchema>;

/** The path between an address of this host and an address of the peer that has this certificate. */
export interface PathEnds {
  readonly fingerprint: string;
  readonly localAddress: string;
  readonly address: string;
}

export const pathKeyOf = ({ fingerprint, localAddress, address }: PathEnds): string =>
  `${fingerprint} ${localAddress} ${address}`;

/** The rate at which a path has carried this host's data, and its round trip without a queue. */
export const knownRateSchema = z.object({
  fingerprint: z.string(),
  localAddress: z.string(),
  address: z.string(),
  bytesPerMs: z.number().min(0),
  /** Whether the path was full. Otherwise it may be faster. */
  isLimit: z.boolean(),
  baseMs: z.number().min(0),
});
export type KnownRate = z.infer<typeof knownRateSchema>;

export const MOST_KNOWN_RATES = 4096;
