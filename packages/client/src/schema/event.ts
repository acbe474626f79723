import type { SignedRecord } from "@arctic/core";
import * as z from "zod";
import { clusterId, instant, licenseId, nextCursor, pageQuery, peerId, queryFlag, serviceId } from "./common/fields.ts";
import { base, type Operation } from "./common/operation.ts";
import { licenseStateSchema } from "./license.ts";
import { peerStateSchema } from "./peer.ts";
import { localRoleSchema, serviceStateSchema } from "./service.ts";

/** A record as its owner signed it, or a tombstone. */
const signedRecord = z
  .custom<SignedRecord>((value) => value instanceof Object, "not a record")
  .meta({ type: "object" });

/** A server-sent event. Its name is `type`, and its data is the whole object. */
export const eventSchema = z.discriminatedUnion("type", [
  /** The first event. Earlier events are not replayed, so a client should read the lists after receiving it. */
  z.object({
    type: z.literal("opened"),
    peer_id: peerId,
    cluster_id: clusterId,
    at: instant,
    replays: z.literal(false),
  }),
  /** A record has changed. Service records require `services.read`, and credential records `credentials.read`. */
  z.object({ type: z.literal("record"), record: signedRecord }),
  /** This peer no longer holds the record, because its owner has left or was revoked, or because the record is too old. */
  z.object({ type: z.literal("record_dropped"), kind: z.string(), owner: z.string(), id: z.string() }),
  z.object({
    type: z.literal("peer_state"),
    peer_id: peerId,
    name: z.string(),
    state: peerStateSchema,
    is_down: z.boolean().optional(),
  }),
  /** Needs `services.read`. */
  z.object({
    type: z.literal("service_state"),
    service_id: serviceId,
    local_role: localRoleSchema,
    state: serviceStateSchema,
    reason: z.string().optional(),
  }),
  z.object({ type: z.literal("license"), license_id: licenseId, state: licenseStateSchema }),
  z.object({ type: z.literal("cluster"), cluster_id: clusterId }),
  /** The last event, with the reason why the stream ends. */
  z.object({ type: z.literal("closed"), code: z.string(), error: z.string() }),
]);
export type ClusterEvent = z.infer<typeof eventSchema>;

const settingsSchema = z.record(z.string(), z.unknown());

const changeSchema = z.object({
  /** The same on every peer. */
  id: z.string(),
  at: instant,
  /** The time by the author's clock, if it differs from `at`. */
  signed_at: instant.optional(),
  /**
   * The credential that made the change, or `root` for a host's recovery token. Absent if no record names an author.
   */
  by: z.string().optional(),
  /** For display: the credential's name, or its id if it has no name. */
  by_name: z.string(),
  /**
   * `peer`, `service`, `network`, `device`, `range`, `defaults`, `rule`, `server`, `domain`, `cluster_domain`, `approval`,
   * `setting`, `client`, `license`, `delegation`, `block`, `person`, `enrolment`, or `revoked_key` for an operator's deletion of an
   * enrolled device.
   */
  type: z.string(),
  subject_id: z.string(),
  name: z.string(),
  action: z.enum(["created", "changed", "deleted"]),
  /** The command that this change is a step of. All steps of one command have the same `id`. */
  batch: z.object({ id: z.string(), command: z.string() }).optional(),
  /** The change in one line. */
  summary: z.string(),
  /** The subject's settings, keyed by their API field names. */
  before: settingsSchema.optional(),
  after: settingsSchema.optional(),
  /** The peer or credential whose revocation caused the change, or `license`. */
  revoked: z.string().optional(),
  /** Present if a service that ended with its source peer lacked an approval. */
  was_blocked: z.boolean().optional(),
  /** The rule had `proxy: false`. `before` omits that field. */
  was_unproxied: z.boolean().optional(),
});
export type Change = z.infer<typeof changeSchema>;

const historySchema = z.object({
  /** Newest first. Contains only the changes whose subject the caller may read. */
  changes: z.array(changeSchema),
  /** The answering peer may lack changes from before this time. */
  since: instant,
  /**
   * Later periods whose changes the answering peer missed, newest first. If `from` is absent, the start is unknown. If
   * `until` is absent, the gap is ongoing.
   */
  gaps: z.array(z.object({ from: instant.optional(), until: instant.optional() })).optional(),
  next_cursor: nextCursor,
});
export type History = z.infer<typeof historySchema>;

/** Operations on past changes. */
export const historyOperations = {
  getHistory: {
    ...base,
    method: "GET",
    path: "/v1/history",
    access: "any_token",
    summary: "Changes of the cluster's configuration, with their authors",
    query: z.strictObject({
      ...pageQuery,
      /** Whether to include the types `enrolment` and `person`, which gateways change. Default: false. */
      enrolled: queryFlag.optional(),
    }),
    reply: historySchema,
  },
} as const satisfies Record<string, Operation>;
