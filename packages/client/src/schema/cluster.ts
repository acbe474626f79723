import * as z from "zod";
import { bootstrappedSchema, bootstrapSchema, reopenedSchema, reopenSchema } from "./bootstrap.ts";
import {
  address,
  clientId,
  clusterId,
  customerId,
  instant,
  licenseId,
  licenseRoot,
  peerId,
  publicKey,
  tlsFingerprint,
} from "./common/fields.ts";
import { base, type Operation } from "./common/operation.ts";
import { deviceOperations } from "./device.ts";
import { eventSchema } from "./event.ts";
import { licenseReplySchema, licenseStateSchema, putLicenseQuery, putLicenseSchema } from "./license.ts";
import { peerStateSchema } from "./peer.ts";
import { joinSchema } from "./ticket.ts";

const identitySchema = z.object({
  peer_id: peerId,
  public_key: publicKey,
  license_id: licenseId,
  cluster_id: clusterId,
  /** The agent's version. */
  version: z.string(),
  tls_fingerprint: tlsFingerprint,
});
export type ClusterIdentity = z.infer<typeof identitySchema>;

/** SHA-256 of each part of the registry, base64url. */
const hashesSchema = z.object({ peers: z.string(), services: z.string(), others: z.string() });

const statusSchema = z.object({
  peer_id: peerId,
  cluster_id: clusterId,
  customer_id: customerId,
  license: z.object({
    license_id: licenseId,
    state: licenseStateSchema,
    expires_at: instant,
    max_nodes: z.int(),
    max_services: z.int(),
  }),
  totals: z.object({ members: z.int(), connected: z.int(), services: z.int(), records: z.int() }),
  hashes: hashesSchema,
  peers: z.array(
    z.object({
      peer_id: peerId,
      name: z.string(),
      is_local: z.boolean(),
      state: peerStateSchema,
      last_seen_at: instant.optional(),
      rtt_ms: z.number().optional(),
      /** The peer's clock minus ours. */
      skew_ms: z.number().optional(),
      /** From its last heartbeat. */
      hashes: hashesSchema.optional(),
      /**
       * The number of members that report the peer as reachable, and the members that report it as unreachable. Absent
       * for the answering peer.
       */
      reached_by: z.int().optional(),
      unreached_by: z.array(peerId).optional(),
      /** The credential that revoked the peer, or `license`. */
      revoked_by: z.string().optional(),
      reason: z.string().optional(),
    }),
  ),
  /** Cases since the agent started in which an owner signed two different contents with the same version. */
  equivocations: z.object({
    count: z.int(),
    latest: z.array(z.object({ kind: z.string(), owner: z.string(), id: z.string(), version: z.int() })),
  }),
  /**
   * Hashes of licenses that linked peers hold and this peer does not: unrelated licenses, or a new license that is
   * still propagating.
   */
  other_license_hashes: z.array(z.string()),
  /** True if `differences` is empty. */
  converged: z.boolean(),
  /** The members whose state differs from ours, or is unknown. */
  differences: z.array(z.object({ peer_id: peerId, reason: z.string() })),
  /** Until when a cluster may take over this peer. */
  open_until: instant.optional(),
  /** Whether the answering peer itself is a member. `revoked_by` is the credential that revoked it, or `license`. */
  standing: z.enum(["member", "left", "revoked", "unknown"]),
  revoked_by: z.string().optional(),
  reason: z.string().optional(),
  /** When another running host last used this peer's key. */
  duplicate_identity_at: instant.optional(),
  /** Whether the agent is connected to its data plane, and what is wrong, if anything. */
  dataplane: z.object({
    connected: z.boolean(),
    reason: z.string().optional(),
    version: z.string().optional(),
    tunnel_backend: z.string().optional(),
    relay_engine: z.string().optional(),
  }),
});
export type ClusterStatus = z.infer<typeof statusSchema>;

const initClusterSchema = z.strictObject({
  /** Replaces the current cluster. The new cluster has a new id, a new shared credential, and no old credentials. */
  force: z.boolean().optional(),
});
export type InitCluster = z.infer<typeof initClusterSchema>;

const initiatedClusterSchema = z.object({
  cluster_id: clusterId,
  client_id: clientId,
  /** The secret of a new shared credential, returned only in this reply. Absent if nothing was changed. */
  client_secret: z.string().optional(),
});
export type InitiatedCluster = z.infer<typeof initiatedClusterSchema>;

const syncSchema = z.object({ linked_peers: z.int() });

/**
 * `client_secret` is the secret from before the upgrade. The records use the key derived from it to found a cluster and
 * admit this peer.
 */
const upgradeClusterSchema = z.strictObject({
  client_secret: z.string().max(256),
  cluster_id: clusterId,
  records: z.array(z.record(z.string(), z.unknown())).max(4096),
});

const oldPeerSchema = z.object({
  peer_id: peerId,
  name: z.string(),
  addresses: z.array(z.string()),
  tls_fingerprint: tlsFingerprint.optional(),
  /** The reason, if the peer was revoked or has left. */
  ended: z.string().optional(),
});
export type OldPeer = z.infer<typeof oldPeerSchema>;

/** `proof` shows that the caller knows the hash of an admin's secret. The secret must not reach a revoked peer. */
const surveySchema = z.strictObject({ proof: z.string().max(256) });
const surveyedSchema = z.object({
  peers: z.array(oldPeerSchema),
  /** Present once this peer is upgraded. */
  cluster_id: clusterId.optional(),
});

/** Operations on this peer, its cluster and its license. */
export const clusterOperations = {
  bootstrap: {
    ...base,
    method: "POST",
    path: "/v1/bootstrap",
    access: "own_rule",
    before: "always",
    effect: "write",
    license: "exempt",
    summary: "Makes this host a peer, with an identity and a cluster of its own",
    body: bootstrapSchema,
    reply: bootstrappedSchema,
    status: 201,
  },
  join: {
    ...base,
    method: "POST",
    path: "/v1/bootstrap/join",
    access: "admin",
    before: "always",
    effect: "write",
    license: "exempt",
    summary: "Makes this host a member of a cluster that invited it; needs the recovery token",
    body: joinSchema,
    reply: identitySchema,
    status: 201,
  },
  reopen: {
    ...base,
    isAboutItself: true,
    method: "POST",
    path: "/v1/bootstrap/reopen",
    access: "admin",
    effect: "write",
    summary: "Allows a cluster to take over this peer within an hour: either the peer with the given key, or any peer",
    body: reopenSchema,
    reply: reopenedSchema,
  },
  getLicense: {
    ...base,
    method: "GET",
    path: "/v1/license",
    access: "any_token",
    license: "exempt",
    summary: "The license document and its state",
    reply: licenseReplySchema,
  },
  getIdentity: {
    ...base,
    method: "GET",
    path: "/v1/cluster/identity",
    access: "public",
    license: "exempt",
    summary: "The identity of the answering peer and its cluster",
    reply: identitySchema,
  },
  getCertificate: {
    ...base,
    method: "GET",
    path: "/v1/cluster/certificate",
    access: "public",
    license: "exempt",
    summary: "The answering agent's TLS certificate as PEM, for callers that reach it only through another peer",
    reply: z.object({ certificate: z.string() }),
  },
  getStatus: {
    ...base,
    method: "GET",
    path: "/v1/cluster/status",
    access: "peers.read",
    license: "exempt",
    summary: "This peer's view of every other peer, and whether their state agrees",
    reply: statusSchema,
  },
  sync: {
    ...base,
    isAboutItself: true,
    method: "POST",
    path: "/v1/cluster/sync",
    access: "admin",
    license: "exempt",
    summary: "Starts a gossip round now",
    reply: syncSchema,
  },
  putLicense: {
    ...base,
    method: "PUT",
    path: "/v1/license",
    access: "admin",
    effect: "write",
    license: "exempt",
    place: "primary",
    summary: "Installs a successor of the license on all peers; installing the same one again changes nothing",
    query: putLicenseQuery,
    body: putLicenseSchema,
    reply: licenseReplySchema,
  },
  initCluster: {
    ...base,
    isAboutItself: true,
    method: "POST",
    path: "/v1/cluster/init",
    access: "admin",
    effect: "write",
    summary:
      "Creates a cluster on a standalone peer; force replaces the one it has, with a new id and shared credential and without its old credentials",
    body: initClusterSchema,
    reply: initiatedClusterSchema,
  },
  surveyUpgrade: {
    ...base,
    method: "POST",
    path: "/v1/cluster/upgrade/survey",
    access: "own_rule",
    license: "exempt",
    summary: "The peers that this agent knew under 0.1, and which of them had ended",
    body: surveySchema,
    reply: surveyedSchema,
  },
  upgradeCluster: {
    ...base,
    method: "POST",
    path: "/v1/cluster/upgrade",
    access: "own_rule",
    effect: "write",
    license: "exempt",
    summary: "Founds the cluster of a 0.1 agent again with an operator's key, once after the upgrade",
    body: upgradeClusterSchema,
    reply: undefined,
    status: 204,
  },
  getEvents: {
    ...base,
    method: "GET",
    path: "/v1/events",
    access: "peers.read",
    summary:
      "Server-sent events: signed changes, and states of peers and services. Past events are never replayed, and Last-Event-ID is ignored: read the lists again after a gap",
    reply: eventSchema,
    format: "event_stream",
  },
} as const satisfies Record<string, Operation>;

/** The most addresses that one check dials. */
export const MAX_DIALLED = 32;
const MAX_HOSTS = 1_000;

const mergeFactsSchema = z.object({
  /** The last file that was issued to each device, by the device's name. */
  issued_files: z.record(z.string(), deviceOperations.recordDeviceFile.body),
  /** The deleted networks, devices, failovers and rules, such as `rule:ssh`. */
  deleted: z.array(z.string()),
  /** The items whose present version was written by a merge, in the same form. */
  carried: z.array(z.string()),
  /** Whether an operator that the license names has signed anything. Its records count in every cluster with that license. */
  has_license_decisions: z.boolean(),
  /** The root that has signed the cluster's license. */
  license_root: licenseRoot,
});
export type MergeFacts = z.infer<typeof mergeFactsSchema>;

const admittedSchema = z.strictObject({
  cluster_id: clusterId,
  /** The records that make the host a member. */
  records: z.array(z.record(z.string(), z.unknown())).max(1024),
  /** The number of policy records in the cluster. The host keeps its data plane's plan until it has as many. */
  policy_records: z.int().min(0),
});

const memberAddressSchema = z.strictObject({ peer_id: peerId, public_key: publicKey, address });
/** An address at which a member of the older cluster may answer. */
export type MemberAddress = z.infer<typeof memberAddressSchema>;

const admin = { ...base, method: "POST", access: "admin" } as const;

/** The operations with which an operator moves the hosts of a younger cluster into an older cluster. */
export const mergeOperations = {
  getMergeFacts: {
    ...admin,
    method: "GET",
    path: "/v1/cluster/merge-facts",
    summary: "The parts of the configuration that a merge needs and that no list contains",
    reply: mergeFactsSchema,
  },
  createAdmission: {
    ...admin,
    path: "/v1/cluster/admissions",
    effect: "write",
    summary: "Returns the records with which a host of another cluster moves into this cluster; stores nothing",
    body: z.strictObject({ peer_id: peerId }),
    reply: z.object(admittedSchema.shape),
  },
  checkMove: {
    ...admin,
    isAboutItself: true,
    path: "/v1/cluster/move/check",
    summary: "Dials members of another cluster, and returns the first that answers",
    body: z.strictObject({ members: z.array(memberAddressSchema).min(1).max(MAX_DIALLED) }),
    reply: z.object({ reached: z.object(memberAddressSchema.shape).optional() }),
  },
  move: {
    ...admin,
    isAboutItself: true,
    path: "/v1/cluster/move",
    effect: "write",
    summary: "Moves this peer into an older cluster that has admitted it; the credentials of its cluster lose access",
    body: admittedSchema.extend({
      /** The address of the member that returned the records. */
      address,
      /** The hosts that move after this one. The peer keeps its data plane's plan until they have arrived. */
      followed_by: z.array(peerId).max(MAX_HOSTS),
      /** Moves the peer to the older cluster's license. The root of its present license has signed the other fields. */
      transfer: z
        .strictObject({
          peer_id: peerId,
          cluster_id: clusterId,
          license: z.record(z.string(), z.unknown()),
          root: licenseRoot,
          signature: z.string(),
        })
        .optional(),
    }),
    reply: undefined,
    status: 204,
  },
} as const satisfies Record<string, Operation>;
