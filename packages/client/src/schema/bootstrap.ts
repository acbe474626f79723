import * as z from "zod";
import {
  address,
  clientId,
  clusterId,
  customerId,
  description,
  instant,
  licenseId,
  licenseRoot,
  name,
  peerId,
  publicKey,
  tlsFingerprint,
} from "./common/fields.ts";

/** Which cluster may take over the peer within an hour. If both fields are absent, no cluster may. */
const takeoverFields = {
  /** Only the cluster of the peer with this key. */
  accept_key: publicKey.optional(),
  /** Any cluster of the same customer. Anyone who knows the customer's license can take over the host. */
  accept_anybody: z.literal(true).optional(),
};

export const bootstrapSchema = z.strictObject({
  /** The license document; verified under the agent's configured roots. */
  license: z.record(z.string(), z.unknown()),
  /** A root to accept from now on, in addition to the configured roots. Requires the recovery token. */
  license_root: licenseRoot.optional(),
  /**
   * The signature of the license's root on this agent's certificate, for the purpose `bootstrap`. A caller on another host needs
   * it, or the recovery token.
   */
  permit: z.strictObject({ tls_fingerprint: tlsFingerprint, signature: z.string().max(128) }).optional(),
  name: name.optional(),
  description: description.optional(),
  ...takeoverFields,
  /** Announced instead of the configured or detected addresses. */
  addresses: z.array(address).min(1).max(16).optional(),
});
export type Bootstrap = z.infer<typeof bootstrapSchema>;

export const reopenSchema = z.strictObject(takeoverFields);
export const reopenedSchema = z.object({
  open_until: instant,
  /** The names of what the peer's cluster loses if another cluster takes the peer over. */
  loses: z.object({
    networks: z.array(z.string()),
    devices: z.array(z.string()),
    rules: z.array(z.string()),
    /** Named servers and forwarded domains. Absent if none is lost. */
    names: z.array(z.string()).optional(),
  }),
});

export const bootstrappedSchema = z.object({
  peer_id: peerId,
  peer_public_key: publicKey,
  client_id: clientId,
  /** Only in this reply. The peer keeps only the public key that is derived from it. */
  client_secret: z.string(),
  license_id: licenseId,
  cluster_id: clusterId,
  customer_id: customerId,
  expires_at: instant,
  max_nodes: z.int(),
  max_services: z.int(),
  tls_fingerprint: tlsFingerprint,
});
export type Bootstrapped = z.infer<typeof bootstrappedSchema>;
