import type { SignedRecord } from "@arctic/core";
import * as z from "zod";
import { OLD_FIELDS } from "../deprecated/fields.ts";
import { clusterId, instant, licenseId, peerId, serviceId } from "./fields.ts";
import { licenseStateSchema } from "./license.ts";
import { peerStateSchema } from "./peer.ts";
import { localRoleSchema, serviceStateSchema } from "./service.ts";

/** A record as its owner signed it, or a tombstone. */
const signedRecord = z
  .custom<SignedRecord>((value) => value instanceof Object, "not a record")
  .meta({ type: "object" });

/** A server-sent event. Its name is `type`, and its data is the whole object. */
export const eventSchema = z.discriminatedUnion("type", [
  /** The first event. No older ones follow, so a client reads the lists after it. */
  z.object({
    type: z.literal("opened"),
    peer_id: peerId,
    cluster_id: clusterId,
    at: instant,
    replays: z.literal(false),
  }),
  /** A record has changed. Records of services need `services.read`, records of clients `credentials.read`. */
  z.object({ type: z.literal("record"), record: signedRecord }),
  /** This peer no longer holds the record, because its owner has left or was revoked, or because the record is too old. */
  z.object({ type: z.literal("record_dropped"), kind: z.string(), owner: z.string(), id: z.string() }),
  z.object({ type: z.literal("peer_state"), peer_id: peerId, name: z.string(), state: peerStateSchema }),
  /** Needs `services.read`. */
  z.object({
    type: z.literal("service_state"),
    service_id: serviceId,
    local_role: localRoleSchema,
    state: serviceStateSchema,
    reason: z.string().optional(),
  }),
  z.object({ type: z.literal("license"), license_id: licenseId, state: licenseStateSchema }),
  z.object({ type: z.literal("cluster"), cluster_id: clusterId, ...OLD_FIELDS.clusterEvent }),
  /** The last event, with the reason why the stream ends. */
  z.object({ type: z.literal("closed"), code: z.string(), error: z.string() }),
]);
export type ClusterEvent = z.infer<typeof eventSchema>;
