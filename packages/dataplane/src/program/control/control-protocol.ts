import type { Socket } from "node:net";
import * as z from "zod";
import { createLineReader } from "../../base/line-reader.ts";
import { activityReportSchema } from "../../base/path-reports.ts";
import {
  flowQuerySchema,
  flowSearchSchema,
  topReportSchema,
  topRequestSchema,
} from "../../monitoring/traffic/contract.ts";
import { gatewayReportSchema, gatewayRequestSchema } from "../../plan/contract/gateway-report.ts";
import {
  hostFaultSchema,
  inspectionSchema,
  inspectRequestSchema,
  traceRequestSchema,
  traceSchema,
} from "../../plan/contract/inspection.ts";
import { lookupRequestSchema, lookupSchema } from "../../plan/contract/lookup.ts";
import { pathRepairSchema } from "../../plan/contract/loss-repair.ts";
import {
  dataplaneIdentitySchema,
  deviceReportSchema,
  deviceRequestSchema,
  observationSchema,
} from "../../plan/contract/plan.ts";
import { resolverReportSchema } from "../../plan/contract/resolver.ts";

/** Newline-delimited JSON on a unix socket: one reply per request, in any order. */

/** The plan is checked separately, so that the reply to an invalid plan can name the problem. */
export const requestSchema = z.discriminatedUnion("method", [
  z.strictObject({ id: z.int().min(0), method: z.literal("ping") }),
  z.strictObject({ id: z.int().min(0), method: z.literal("identity") }),
  z.strictObject({ id: z.int().min(0), method: z.literal("observe") }),
  z.strictObject({ id: z.int().min(0), method: z.literal("rotate_tunnel_key") }),
  z.strictObject({ id: z.int().min(0), method: z.literal("repairs") }),
  z.strictObject({ id: z.int().min(0), method: z.literal("activity") }),
  z.strictObject({ id: z.int().min(0), method: z.literal("faults") }),
  z.strictObject({ id: z.int().min(0), method: z.literal("trace"), params: traceRequestSchema }),
  z.strictObject({ id: z.int().min(0), method: z.literal("inspect"), params: inspectRequestSchema }),
  z.strictObject({ id: z.int().min(0), method: z.literal("gateway"), params: gatewayRequestSchema }),
  z.strictObject({ id: z.int().min(0), method: z.literal("devices"), params: deviceRequestSchema }),
  z.strictObject({ id: z.int().min(0), method: z.literal("top"), params: topRequestSchema }),
  z.strictObject({ id: z.int().min(0), method: z.literal("flows"), params: flowQuerySchema }),
  z.strictObject({ id: z.int().min(0), method: z.literal("resolver"), params: z.strictObject({}) }),
  z.strictObject({ id: z.int().min(0), method: z.literal("lookup"), params: lookupRequestSchema }),
  z.strictObject({ id: z.int().min(0), method: z.literal("apply"), params: z.strictObject({ plan: z.unknown() }) }),
]);

export const controlErrorSchema = z.strictObject({
  code: z.enum(["INVALID_REQUEST", "INVALID_PLAN", "FAILED"]),
  message: z.string(),
});
export type ControlErrorBody = z.infer<typeof controlErrorSchema>;

export const replySchema = z.union([
  z.strictObject({ id: z.int(), result: z.unknown() }),
  z.strictObject({ id: z.int(), error: controlErrorSchema }),
]);
export type ControlReply = z.infer<typeof replySchema>;

export const resultSchemas = {
  ping: z.strictObject({ ok: z.literal(true) }),
  identity: dataplaneIdentitySchema,
  apply: observationSchema,
  observe: observationSchema,
  rotate_tunnel_key: dataplaneIdentitySchema,
  repairs: z.array(pathRepairSchema),
  activity: activityReportSchema,
  faults: z.array(hostFaultSchema),
  devices: deviceReportSchema,
  trace: traceSchema,
  inspect: inspectionSchema,
  gateway: gatewayReportSchema,
  top: topReportSchema,
  flows: flowSearchSchema,
  lookup: lookupSchema,
  resolver: resolverReportSchema,
} as const;

/** A refusal by the data plane, as the client throws it. */
export class ControlError extends Error {
  readonly code: ControlErrorBody["code"];

  constructor({ code, message }: ControlErrorBody) {
    super(message);
    this.name = "ControlError";
    this.code = code;
  }
}

/** Calls `onLine` for each line. Closes the socket after an error, if a line is too long, or if `onLine` throws. */
export function receiveLines(socket: Socket, onLine: (line: string) => void): void {
  const read = createLineReader(onLine);
  socket.on("error", () => socket.destroy());
  socket.on("data", (chunk: Buffer) => {
    try {
      read(chunk);
    } catch {
      socket.destroy();
    }
  });
}
