import * as z from "zod";
import { instant, integer, momentQuery } from "../common/fields.ts";
import { base, type Operation } from "../common/operation.ts";
import { flowSideSchema, machineSchema } from "./top.ts";

const count = z.int().min(0);
const list = z.string().min(1).max(1_000);

/** A flow must match all given conditions, and at least one item of each comma-separated list. */
const flowFilterSchema = z.strictObject({
  /** The clients: addresses, CIDRs, or names of devices, networks and groups. */
  from: list.optional(),
  /** The servers, in the same forms. */
  to: list.optional(),
  /** The protocols with the servers' ports, such as `tcp/80,443` or `ssh`. */
  ports: list.optional(),
  /** The flow was open at some time between `since` and `until`. */
  since: momentQuery("since").optional(),
  until: momentQuery("until").optional(),
  /** Default: 50. The maximum still fits into a relayed reply. */
  limit: integer(1, 500).optional(),
});
export type FlowFilter = z.infer<typeof flowFilterSchema>;

const loggedFlowSchema = z.object({
  side: flowSideSchema,
  client: machineSchema,
  client_port: z.int().optional(),
  server: machineSchema,
  /** The protocol with the server's port, such as `tcp/443` or `icmp`. */
  port: z.string(),
  /** The address that the client dialled, if the gateway's destination NAT changed it. */
  dialled: z.string().optional(),
  started_at: instant,
  /** Absent while the flow is open. A flow without a close, such as UDP, ends when its conntrack entry expires. */
  ended_at: instant.optional(),
  /** From the client to the server, in whole IP packets. */
  bytes_sent: count,
  bytes_received: count,
  /** Whether any packet came back. A TCP reset in reply to the SYN does not count. */
  is_answered: z.boolean(),
});
export type LoggedFlow = z.infer<typeof loggedFlowSchema>;

const flowLogSchema = z.object({
  /** A log that is `off` or `failing` still answers with the flows that it has. */
  state: z.enum(["on", "off", "failing"]),
  /** Why the log is failing, and what to do. */
  problem: z.string().optional(),
  /** From this time on, the log has every flow except in its gaps. Absent if nothing was ever recorded. */
  complete_since: instant.optional(),
  /** The latest 100 gaps in the requested period, oldest first. */
  gaps: z.array(
    z.object({
      from: instant,
      to: instant,
      /** `off`: the log was off, or the data plane did not run. `overload`: flows ended too fast. `disk`: a write failed. */
      reason: z.enum(["off", "overload", "disk"]),
      /** The number of lost records, or an upper bound for `overload`. Absent if it is unknown. */
      dropped: count.optional(),
    }),
  ),
  /** The number of records known to be lost, over all gaps in the requested period. */
  dropped: count,
  size_bytes: count,
  size_limit_bytes: count,
});
export type FlowLog = z.infer<typeof flowLogSchema>;

const flowListSchema = z.object({
  /** Sorted by start time, newest first. */
  flows: z.array(loggedFlowSchema),
  /** Whether the limit ended the search. */
  has_more: z.boolean(),
  log: flowLogSchema,
});
export type FlowList = z.infer<typeof flowListSchema>;

export const flowOperations = {
  listFlows: {
    ...base,
    isAboutItself: true,
    method: "GET",
    path: "/v1/traffic/flows",
    access: "access.read",
    summary: "Searches the flow log of the answering gateway",
    query: flowFilterSchema,
    reply: flowListSchema,
  },
} as const satisfies Record<string, Operation>;
