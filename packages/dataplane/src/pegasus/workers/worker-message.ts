import * as z from "zod";
import { linkTrafficSchema } from "../../base/path-reports.ts";
import { linkSampleSchema } from "../../plan/contract/loss-repair.ts";
import type { LinkAlert, PegasusPlan, ServiceEnd } from "../contract.ts";
import { type OpenRequest, RESET_CODES, type ResetCode } from "../frames/frame.ts";
import type { TlsIdentity } from "../link/certificate.ts";
import { count, loggedFlowSchema, text, workerCountsSchema } from "../metrics/worker-counts.ts";

/**
 * Messages between the parent and a worker. The worker has fewer rights than the parent, so the parent validates its
 * messages. The worker trusts the parent.
 */

export type ToWorker =
  | {
      readonly type: "start";
      readonly identity: TlsIdentity;
      readonly linkPort: number;
      readonly capturePort: number;
      readonly flowLog: boolean;
      readonly worker: number;
      readonly workers: number;
      /** How long open flows may continue after the next data plane has started. */
      readonly drainLimitMs: number;
      /** Whether workers of a former data plane of this host still serve their sessions. */
      readonly hasFormerWorkers: boolean;
      /** The group of the packet log, if the worker has inherited its descriptor. */
      readonly packetLogGroup: number | undefined;
      readonly plan: PegasusPlan;
    }
  | { readonly type: "former_workers_ended" }
  | { readonly type: "socket_returned" }
  | { readonly type: "alert"; readonly alert: LinkAlert }
  | { readonly type: "apply"; readonly request: number; readonly plan: PegasusPlan }
  | { readonly type: "count"; readonly request: number; readonly withLinks: boolean }
  | {
      readonly type: "probe";
      readonly request: number;
      readonly peerId: string;
      readonly flow: OpenRequest;
      readonly limitMs: number;
    }
  | { readonly type: "rates"; readonly rates: readonly ServiceRate[] }
  | { readonly type: "yield"; readonly fingerprints: readonly string[] }
  | { readonly type: "stop"; readonly drainMs: number };

/** The rate at which a worker may send a service's bytes into its links. */
export interface ServiceRate extends ServiceEnd {
  readonly bitsPerSecond: number;
}

/** The use of a service's limit since the last message. */
const useSchema = z.object({
  serviceId: z.string(),
  role: z.enum(["entry", "exit"]),
  bytes: count,
  bitsPerSecond: z.number().min(0),
  /** The largest number of flows that waited at the same time. */
  waiting: count,
});

const outcomeSchema = z.discriminatedUnion("type", [
  z.object({ type: z.literal("connected"), afterMs: z.number() }),
  z.object({ type: z.literal("reset"), code: z.enum(Object.keys(RESET_CODES) as [ResetCode]) }),
  z.object({ type: z.literal("silent"), afterMs: z.number() }),
  z.object({ type: z.literal("no_link"), reason: text }),
]);
const exitReportSchema = z.object({
  peerId: z.string(),
  isAnswering: z.boolean(),
  roundTripMs: z.number().min(0),
  lostServiceIds: z.array(z.string()).readonly(),
});

const alertSchema = z.discriminatedUnion("cause", [
  z.object({
    fingerprint: text,
    cause: z.enum(["link_failed", "link_wanted", "path_doubted", "worker_died", "reverse_only", "peer_dials"]),
  }),
  z.object({ fingerprint: text, cause: z.literal("session_opened"), worker: count }),
  z.object({
    fingerprint: text,
    cause: z.literal("connections_lost"),
    role: z.enum(["entry", "exit"]),
    requests: z.array(text).readonly(),
  }),
]);

/** A line from a worker of a former data plane. */
export const fromFormerWorkerSchema = z.union([z.object({ alert: alertSchema }), workerCountsSchema]);

export const fromWorkerSchema = z.discriminatedUnion("type", [
  /**
   * The worker runs and can create transparent sockets. `keepsRights` says why the worker still has its parent's
   * privileges.
   */
  z.object({ type: z.literal("hello"), engine: z.string(), keepsRights: text.optional() }),
  z.object({ type: z.literal("unable"), reason: text }),
  /** Comes with the socket of a link, whose buffers the parent enlarges. */
  z.object({ type: z.literal("socket") }),
  /** The worker listens. */
  z.object({ type: z.literal("ready") }),
  z.object({ type: z.literal("failed"), reason: text }),
  z.object({ type: z.literal("applied"), request: count, error: text.optional() }),
  /** The state of an exit has changed. */
  z.object({ type: z.literal("exits"), reports: z.array(exitReportSchema) }),
  z.object({ type: z.literal("links"), samples: z.array(linkSampleSchema), traffic: z.array(linkTrafficSchema) }),
  /** An alert to pass on to the other workers. */
  z.object({ type: z.literal("alert"), alert: alertSchema }),
  /** The worker could not take a measurement or write a report. */
  z.object({ type: z.literal("unreported"), reason: text }),
  z.object({ type: z.literal("use"), use: z.array(useSchema) }),
  z.object({ type: z.literal("flows"), flows: z.array(loggedFlowSchema), missed: count }),
  /** `counts` is absent if the worker is not listening yet. */
  z.object({ type: z.literal("counts"), request: count, counts: workerCountsSchema.optional() }),
  z.object({ type: z.literal("probed"), request: count, outcome: outcomeSchema }),
]);

export type FromWorker = z.input<typeof fromWorkerSchema>;

export type ServiceUse = z.infer<typeof useSchema>;
