import {
  address,
  clusterId,
  customerId,
  licenseRoot,
  peerId,
  publicKey,
  successionClaimSchema,
} from "@arctic/client/schema";
import type { Change as NodeChange, Store as NodeStore, StoredState } from "@arctic/core/host";
import * as z from "zod";

/** What the clients of an imported WireGuard server need besides its private key. Keys are base64url. Secret. */
export const serverSettingsSchema = z.object({
  public_key: z.string(),
  port: z.int().min(1).max(65_535),
  /** By the client's public key. */
  preshared_keys: z.record(z.string().regex(/^[\w-]{43}$/), z.string().regex(/^[\w-]{43}$/)),
  /** Grows with each change. The gateways of a failover follow the highest version. */
  version: z.int(),
});
export type ServerSettings = z.infer<typeof serverSettingsSchema>;

/** The values set at bootstrap, and this peer's local settings that are not in its signed record. */
export const localMetadataSchema = z.object({
  peer_id: peerId,
  public_key: publicKey,
  cluster_id: clusterId,
  customer_id: customerId,
  bootstrapped_at: z.int(),
  /** A root that may sign licenses, in addition to the configured roots. */
  license_root: licenseRoot.optional(),
  /** Until when a cluster may take over this peer, in milliseconds since the epoch. */
  open_until: z.int().optional(),
  /** Only the cluster of the peer with this key may take over this peer. */
  accept_key: publicKey.optional(),
  /**
   * SHA-256 of each admin secret from before 0.2. Present until an operator has used such a secret to found the cluster
   * again.
   */
  old_secrets: z.array(z.string()).optional(),
  /**
   * The peers and decisions from before 0.2, and the time at which each cluster that this peer had merged into its own
   * was superseded.
   */
  before_0_2: z
    .object({
      records: z.array(
        z.object({
          kind: z.string(),
          id: z.string(),
          owner: z.string(),
          version: z.number(),
          body: z.record(z.string(), z.unknown()).optional(),
        }),
      ),
      outlived: z.record(z.string(), z.number()),
    })
    .optional(),
  /** Set by an operator. Replaces the configured or detected addresses. */
  announced_addresses: z.array(address).optional(),
  /** These two fields marked a restore in 0.8. `RestoreHold` takes them over. */
  removals_lost_since: z.string().optional(),
  awaits_member: z.boolean().optional(),
  /** Present if this host has replaced a member. A member that was offline then still needs the claim. */
  succession: successionClaimSchema.optional(),
  /** The root of the license to which a merge is moving this peer. */
  next_license_root: licenseRoot.optional(),
  /** Present once this gateway's resolver has started. `lans` are the networks that it has served. */
  resolver: z.object({ is_off: z.boolean(), lans: z.array(z.string()) }).optional(),
  /** The WireGuard server that this gateway has taken over. */
  imported_server: serverSettingsSchema.extend({ private_key: z.string() }).optional(),
  /** The server that another gateway of this gateway's failover has taken over. */
  partner_server: serverSettingsSchema.optional(),
});
export type LocalMetadata = z.infer<typeof localMetadataSchema>;

/** The outcome of a write, kept so that a repeated request is not carried out again. */
export interface StoredOutcome {
  /** The caller and the request's id. */
  readonly key: string;
  /** The request's digest. It distinguishes a retry from a different request with the same id. */
  readonly digest: string;
  /** Milliseconds since the epoch. */
  readonly at: number;
  /** JSON text. Absent if the answer is unknown or must not be stored. */
  readonly answer?: string;
}

/** Everything that the store holds. Without `metadata`, this host was never bootstrapped. */
export interface Snapshot extends StoredState {
  readonly metadata: LocalMetadata | undefined;
  /** Sorted by age, the oldest first. */
  readonly outcomes: readonly StoredOutcome[];
}

/** A change that can also replace `metadata`, and add or replace outcomes by key. */
export interface StoreChange extends NodeChange {
  readonly metadata?: LocalMetadata;
  readonly outcomes?: readonly StoredOutcome[];
  /** Keys of outcomes to delete. */
  readonly forget?: readonly string[];
}

/** The agent's persistent state. */
export interface Store extends NodeStore<Snapshot> {
  commit(change: StoreChange): void;
  write(change: StoreChange): void;
  close(): void;
}
