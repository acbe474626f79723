/** The history of a gateway's links: its paths to peers, and its uplinks. */

import * as z from "zod";
import { instant, momentQuery, peerId, queryFlag } from "../common/fields.ts";
import { base, type Operation } from "../common/operation.ts";

const count = z.int().min(0);
const amount = z.number().min(0);

/** A figure is absent if it was not measured. */
const figuresSchema = z.object({
  /** In a point, the mean. In a summary, the median of the steps' means. */
  rtt_ms: amount.optional(),
  worst_rtt_ms: amount.optional(),
  /** From 0 to 1: the share of the gateway's TCP segments and probes that were lost. */
  loss: amount.optional(),
  /** Mean bits per second. An uplink's rates include other programs' traffic. */
  sent_bps: count.optional(),
  received_bps: count.optional(),
});
export type LinkFigures = z.infer<typeof figuresSchema>;

/** The three durations add up to the length of the period. During a gap, the link's state is unknown. */
const seconds = { up_seconds: amount, down_seconds: amount, gap_seconds: amount };

const pointSchema = figuresSchema.extend({
  /** The start of the point's period. It ends at the next point. */
  at: instant,
  ...seconds,
});
export type LinkPoint = z.infer<typeof pointSchema>;

/** An outage may begin before the requested period, and end after it. */
const outageSchema = z.object({
  start: instant,
  end: instant,
  /** False if the outage follows a gap, and so may have begun earlier. */
  is_start_known: z.boolean(),
  /** `unknown`: a gap begins at `end`. */
  outcome: z.enum(["recovered", "ongoing", "unknown"]),
});
export type LinkOutage = z.infer<typeof outageSchema>;

const summarySchema = figuresSchema.extend({
  ...seconds,
  /** The highest values of any one step. */
  worst_loss: amount.optional(),
  peak_sent_bps: count.optional(),
  peak_received_bps: count.optional(),
  bytes_sent: count.optional(),
  bytes_received: count.optional(),
  outage_count: count,
  /** The latest 100, the oldest first. */
  outages: z.array(outageSchema),
  gap_count: count,
  /** The latest 100, the oldest first. */
  gaps: z.array(z.object({ start: instant, end: instant })),
});
export type LinkSummary = z.infer<typeof summarySchema>;

/** One link's history. It has either `peer_id` or `uplink`. */
const recordSchema = summarySchema.extend({
  peer_id: peerId.optional(),
  uplink: z.string().optional(),
  /** At most 360 points. Present only if the query asks for them. */
  points: z.array(pointSchema).optional(),
});
export type LinkRecord = z.infer<typeof recordSchema>;

const historySchema = z.object({
  /** The requested period, widened to whole steps and limited to the last 30 days. */
  since: instant,
  until: instant,
  /** The resolution: a minute for 6 hours, five minutes for 3 days, and an hour beyond that. */
  step_seconds: count,
  /** A link without any data in the period is left out. */
  links: z.array(recordSchema),
  /** Why the gateway cannot write its history. Absent while recording works. */
  recording_error: z.string().optional(),
});
export type LinkHistory = z.infer<typeof historySchema>;

const querySchema = z.strictObject({
  /** Default: 24 hours before `until`. */
  since: momentQuery("since").optional(),
  until: momentQuery("until").optional(),
  peer_id: peerId.optional(),
  uplink: z.string().min(1).max(15).optional(),
  /** Selects the uplinks and the paths to all peers that had an outage in the period. */
  outages: queryFlag.optional(),
  points: queryFlag.optional(),
});
export type LinkHistoryQuery = z.infer<typeof querySchema>;

export const linkHistoryOperations = {
  getLinkHistory: {
    ...base,
    isAboutItself: true,
    method: "GET",
    path: "/v1/link-history",
    access: "peers.read",
    summary: "Round trip, loss, throughput and outages of the answering peer's uplinks, or of its path to peer_id",
    query: querySchema,
    reply: historySchema,
  },
} as const satisfies Record<string, Operation>;
