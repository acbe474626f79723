import * as z from "zod";

/** The data of the flows on the links to one peer since the worker's last report. Control frames do not count. */
export const linkTrafficSchema = z.object({
  /** The fingerprint of the peer's certificate. */
  fingerprint: z.string(),
  sent: z.number().min(0),
  received: z.number().min(0),
  /** Whether a flow without bulk data was among the senders. */
  isInteractive: z.boolean(),
});
export type LinkTraffic = z.infer<typeof linkTrafficSchema>;

export const activityReportSchema = z.object({
  /** How often the data plane has checked each path because it had reason to doubt the path. */
  peers: z.array(z.object({ peer_id: z.string(), checks: z.int().min(0) })),
  /** The implausible values that the data plane has dropped from its workers' reports since it started. */
  dropped_values: z.int().min(0),
});
export type ActivityReport = z.infer<typeof activityReportSchema>;
