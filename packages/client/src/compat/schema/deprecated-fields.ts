/**
 * The deprecated fields of the 0.1 API. They are optional in replies, because 0.2.0 agents do not send them. The
 * agent's `compat/api/deprecated-fields.ts` computes their values.
 */
import { type ClientId, type ClusterId, isId, type LicenseId, type PeerId } from "@arctic/core";
import * as z from "zod";

const peerId = z.custom<PeerId>((value) => isId("peer", value));
const clientId = z.custom<ClientId>((value) => isId("cli", value));
const clusterId = z.custom<ClusterId>((value) => isId("clu", value));
const flag = z.enum(["true", "false"]);
const fate = { fate: z.enum(["revoked", "kept"]), reason: z.string().optional() };

const rotated_at = old(z.string(), "When the secret was created.");
const cluster_id_aliases = old(z.array(clusterId), "Always empty: a cluster has one id.");
const fresh_until = old(z.string(), "Use open_until.");
const secret = z.object({
  secret_id: z.string(),
  is_current: z.boolean(),
  accepted_until: z.string().optional(),
  rotated_at,
});

export const OLD_FIELDS = {
  reopened: { fresh_until },
  clusterEvent: { cluster_id_aliases },
  status: {
    cluster_id_aliases,
    fresh_until,
    is_cloned: old(z.boolean(), "Use duplicate_identity_at."),
    has_left: old(z.boolean(), "Use standing."),
  },
  peer: { introduced_by: old(peerId, "Always absent: operators admit peers.") },
  addPeer: { name: old(z.string().min(1).max(128), "Use PUT /v1/peers/{peer_id} afterwards.") },
  deletePeerQuery: {
    introduced: old(flag, "Has no effect: a peer admits no other peers."),
    credentials: old(flag, "Has no effect: a peer creates no credentials."),
  },
  deletedPeer: {
    peer_id: old(peerId, "Use id."),
    introduced: old(
      z.array(
        z.object({
          peer_id: peerId,
          name: z.string(),
          introduced_by: peerId,
          also_admitted_by: z.array(peerId),
          ...fate,
        }),
      ),
      "Always empty.",
    ),
    credentials: old(z.array(z.object({ client_id: clientId, scopes: z.array(z.string()), ...fate })), "Always empty."),
  },
  credential: {
    license_id: old(
      z.custom<LicenseId>((value) => isId("lic", value)),
      "The cluster's current license.",
    ),
    is_open: old(z.boolean(), "Use revoked_at."),
  },
  secret: { rotated_at },
  clusterCredentials: {
    created_by: old(peerId, "The cluster's first peer."),
    outlived: old(
      z.array(z.object({ client_id: clientId, cluster_id: clusterId, secrets: z.array(secret) })),
      "Always empty: clusters do not merge.",
    ),
  },
};

function old<T extends z.ZodType>(schema: T, description: string): z.ZodOptional<T> {
  return schema.optional().meta({ deprecated: true, description });
}
