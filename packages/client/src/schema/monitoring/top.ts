import * as z from "zod";
import { instant, integer } from "../common/fields.ts";
import { base, type Operation } from "../common/operation.ts";

const count = z.int().min(0);

/**
 * The answering gateway's role in a flow. It is `both` entry and exit for a flow between a device and the gateway's own
 * site, and `transit` on a hub. A cluster-wide sum counts only `entry` and `both`, because each flow has one such
 * gateway.
 */
export const flowSideSchema = z.enum(["entry", "exit", "both", "transit"]);
export type FlowSide = z.infer<typeof flowSideSchema>;

/** A client or a server. */
export const machineSchema = z.object({
  /** The address that other sites and rules use. */
  address: z.string(),
  /** The machine's address at its own site. Present if its network is mapped. */
  local_address: z.string().optional(),
  network: z.string().optional(),
  /** The device that has this address, or whose LAN contains the machine. */
  device: z.string().optional(),
  /** The name of the person who has enrolled that device. */
  person: z.string().optional(),
  /** The named server that has this address now. */
  name: z.string().optional(),
});
export type Machine = z.infer<typeof machineSchema>;

const usageSchema = z.object({
  side: flowSideSchema,
  /** From clients to servers, in whole IP packets. */
  bytes_sent: count,
  /** From servers to clients. */
  bytes_received: count,
  /** The flows that carried a packet during the measurement. */
  flows: count,
});

/** The traffic through one gateway during about a second. Each list has the busiest row first. */
const topSchema = z.object({
  started_at: instant,
  duration_ms: z.int().min(1),
  /** One row for each side that had traffic. It includes the rows beyond the limit. */
  totals: z.array(usageSchema),
  clients: z.array(usageSchema.extend(machineSchema.shape)),
  servers: z.array(usageSchema.extend(machineSchema.shape)),
  /** The protocol with the server's port, such as `tcp/443` or `icmp`. */
  ports: z.array(usageSchema.extend({ port: z.string() })),
  /** Open flows without byte counters, because they began before the kernel's accounting was on. */
  uncounted_flows: count,
  /** False if the kernel did not report every flow that ended during the measurement. The figures are then too low. */
  is_complete: z.boolean(),
});
export type Top = z.infer<typeof topSchema>;

export const topOperations = {
  getTop: {
    ...base,
    isAboutItself: true,
    method: "GET",
    path: "/v1/traffic/top",
    access: "access.read",
    summary: "The busiest clients, servers and ports at the answering gateway; it measures for one second",
    /** `limit`: the maximum number of rows in each list, per side. Default: 10. */
    query: z.strictObject({ limit: integer(1, 100).optional() }),
    reply: topSchema,
  },
} as const satisfies Record<string, Operation>;
