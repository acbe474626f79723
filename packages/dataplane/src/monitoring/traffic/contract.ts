import * as z from "zod";

/**
 * The requests and answers of the control socket's methods `top` and `flows`. Times are Unix milliseconds. Byte counts
 * cover whole IP packets between the user's machine and this gateway. Addresses appear as this gateway's site uses
 * them: its own machines have their real addresses, and the machines of a mapped network at another site have their
 * mapped addresses.
 */

/**
 * A gateway's role in a flow. The gateway is `both` entry and exit for a device and its own site, and `transit` on a
 * hub that passes the flow from one service into another. Each flow has one gateway with `entry` or `both`, so a view
 * of the cluster adds up only those two sides.
 */
export const FLOW_SIDES = ["entry", "exit", "both", "transit"] as const;
const sideSchema = z.enum(FLOW_SIDES);
export type FlowSide = z.infer<typeof sideSchema>;

const count = z.int().min(0);
const protocolNumber = z.int().min(0).max(255);
const portNumber = z.int().min(0).max(65_535);

export const topRequestSchema = z.strictObject({
  /** How long to measure. */
  window_ms: z.int().min(100).max(10_000),
  /** The maximum number of rows in each list, for each side. */
  limit: z.int().min(1).max(100),
});
export type TopRequest = z.infer<typeof topRequestSchema>;

const usageSchema = z.object({
  side: sideSchema,
  /** From clients to servers. */
  bytes_sent: count,
  /** From servers to clients. */
  bytes_received: count,
  /** The flows that carried a packet during the measurement. */
  flows: count,
});
export type TrafficUsage = z.infer<typeof usageSchema>;

/** The traffic during one measurement. Each list has the busiest row first. */
export const topReportSchema = z.object({
  started_at: count,
  /** Divide bytes by this time to get a rate. */
  duration_ms: z.int().min(1),
  /** One row for each side that had traffic. It includes the rows beyond the limit. */
  totals: z.array(usageSchema),
  clients: z.array(usageSchema.extend({ address: z.string() })),
  servers: z.array(usageSchema.extend({ address: z.string() })),
  /** The server's port. It is absent for a protocol without ports. */
  ports: z.array(usageSchema.extend({ protocol: protocolNumber, port: portNumber.optional() })),
  /** Open flows without byte counters, because they began before the kernel's accounting was on. */
  uncounted_flows: count,
  /** False if the kernel did not report every flow that ended during the measurement. The figures are then too low. */
  is_complete: z.boolean(),
});
export type TopReport = z.infer<typeof topReportSchema>;

const networks = z.array(z.string().max(64)).min(1).max(256);

/** A flow must meet all given conditions, and one element of each list. */
export const flowQuerySchema = z.strictObject({
  /** Addresses or CIDRs of the client. */
  sources: networks.optional(),
  /** Addresses or CIDRs of the server, before or after this host's destination NAT. */
  destinations: networks.optional(),
  /** Protocols and ranges of the server's port. */
  traffic: z
    .array(
      z.strictObject({
        protocol: protocolNumber.optional(),
        ports: z.strictObject({ first: portNumber, last: portNumber }).optional(),
      }),
    )
    .min(1)
    .max(256)
    .optional(),
  sides: z.array(sideSchema).min(1).optional(),
  /** Matches flows that were open at some time between `since` and `until`. */
  since: count.optional(),
  until: count.optional(),
  /** The maximum number of flows. An answer takes at most 400 bytes for each flow. */
  limit: z.int().min(1).max(1_000),
});
export type FlowQuery = z.infer<typeof flowQuerySchema>;

const flowRecordSchema = z.object({
  side: sideSchema,
  protocol: protocolNumber,
  source: z.string(),
  source_port: portNumber.optional(),
  destination: z.string(),
  port: portNumber.optional(),
  /** The address that the client dialled, if this host's destination NAT changed it. */
  dialled: z.string().optional(),
  started_at: count,
  /** Absent while the flow is open. A flow without a close, such as UDP, ends when conntrack forgets it. */
  ended_at: count.optional(),
  bytes_sent: count,
  bytes_received: count,
  /** Whether the server has answered. A refusal is not an answer. */
  is_answered: z.boolean(),
});
export type FlowRecord = z.infer<typeof flowRecordSchema>;

const flowGapSchema = z.object({
  from: count,
  to: count,
  /** `off`: the log was off, or the data plane did not run. `overload`: flows ended too fast. `disk`: the file could not be written. */
  reason: z.enum(["off", "overload", "disk"]),
  /** The number of lost records. For `overload` it is an upper bound. Absent if it is unknown. */
  dropped: count.optional(),
});
export type FlowGap = z.infer<typeof flowGapSchema>;

export const flowSearchSchema = z.object({
  /** `off` and `failing` logs still answer with the flows that they have. */
  state: z.enum(["on", "off", "failing"]),
  /** Why the log is failing, and what to do. */
  problem: z.string().optional(),
  /** Ordered by start time, newest first. */
  flows: z.array(flowRecordSchema),
  /** Whether more flows match than the limit allows. */
  has_more: z.boolean(),
  /** From this time on, the log has every flow except in its gaps. Absent if nothing was ever recorded. */
  complete_since: count.optional(),
  /** The latest 100 gaps in the requested period, oldest first. */
  gaps: z.array(flowGapSchema),
  /** The number of records known to be lost in all gaps of the requested period. */
  dropped: count,
  size_bytes: count,
  size_limit_bytes: count,
});
export type FlowSearch = z.infer<typeof flowSearchSchema>;
