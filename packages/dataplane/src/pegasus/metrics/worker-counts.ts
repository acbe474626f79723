import * as z from "zod";
import { CONNECT_OUTCOMES } from "../../plan/contract/connect-outcomes.ts";
import { SHARED_RESOURCES } from "../../plan/contract/excess.ts";

/**
 * The counters that a worker reports to its parent. A worker imports only the types, because zod would cost it several
 * megabytes.
 */

export const count = z.int().min(0);
/** A longer text is cut, because it may be the only sign of an error. */
export const text = z.string().overwrite((whole) => whole.slice(0, 1000));

/** The last error of a worker, with its time, so that the latest error of all workers can be reported. */
const lastSchema = z.object({ at: z.number(), text });

/** A worker's counters since its start. */
export const workerCountsSchema = z.object({
  services: z.array(
    z.object({
      serviceId: z.string(),
      role: z.enum(["entry", "exit"]),
      flowsOpen: count,
      flowsTotal: count,
      flowsRefused: count,
      bytesIn: count,
      bytesOut: count,
      connects: z.partialRecord(z.enum(CONNECT_OUTCOMES), count),
      lastRefusal: lastSchema.exactOptional(),
      /** The text is the destination of the looping connection. */
      lastLoop: lastSchema.exactOptional(),
    }),
  ),
  links: z
    .array(
      z.object({
        peerId: z.string(),
        open: count,
        lastError: text.exactOptional(),
        relayId: text.exactOptional(),
        /** The number of segments that the open links have sent, and how many of them were retransmissions. */
        path: z.object({ roundTripMs: z.number(), sent: count, resent: count }).exactOptional(),
      }),
    )
    .readonly(),
  servedLinks: z.array(z.object({ peerId: z.string(), open: count, relayId: text.exactOptional() })).readonly(),
  unmatched: z.object({ flows: count, last: lastSchema.exactOptional() }),
  excessClients: z.array(z.object({ address: text, resource: z.enum(SHARED_RESOURCES), at: z.number() })),
});

export type LastError = z.infer<typeof lastSchema>;
export type WorkerCounts = z.infer<typeof workerCountsSchema>;
export type ServiceCounts = WorkerCounts["services"][number];

/** A TCP connection that has ended, for the log. */
export const loggedFlowSchema = z.object({
  service_id: z.string(),
  /** The client, and the address and port that it connected to. */
  source: z.string(),
  destination: z.string(),
  /** The bytes from the client, and to the client. */
  bytes_in: count,
  bytes_out: count,
  duration_ms: count,
  /** Why the connection was reset. Absent if both ends closed it normally. */
  reset: z.string().exactOptional(),
});
export type LoggedFlow = z.infer<typeof loggedFlowSchema>;
