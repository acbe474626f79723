import * as z from "zod";
import {
  address,
  bytes32,
  clientId,
  clusterId,
  customerId,
  instant,
  licenseRoot,
  name,
  peerId,
  tlsFingerprint,
} from "./common/fields.ts";
import { successionClaimSchema } from "./succession.ts";

const license = z.record(z.string(), z.unknown());
const records = z.array(z.record(z.string(), z.unknown())).max(1024);

export const createTicketSchema = z.strictObject({
  /** The new peer's id. Its key is derived from `key_half` and a secret that only the ticket contains. */
  peer_id: peerId,
  /** Given to the one host that presents the proof. */
  key_half: bytes32,
  /** SHA-256 of the proof. */
  proof_hash: bytes32,
});

/** A ticket's contents without its secret. */
export const ticketSchema = z.object({
  expires_at: instant,
  addresses: z.array(address),
  tls_fingerprint: tlsFingerprint,
  cluster_id: clusterId,
  license_root: licenseRoot,
});
export type TicketTerms = z.infer<typeof ticketSchema>;

/** The most hosts that one ticket can admit. */
export const MAX_TICKET_USES = 1000;

export const createSharedTicketSchema = z.strictObject({
  /** The ticket's id. Its key is derived from a secret that only the ticket contains. */
  id: clientId,
  uses: z.int().min(1).max(MAX_TICKET_USES),
  expires_at: z.iso.datetime(),
  /**
   * For a caller whose decisions the agent signs: the ticket's public key, and its consent to the key that
   * `details.signing_key_id` of `SIGNATURE_NEEDED` names. Both are base64url.
   */
  key: z.strictObject({ public_key: z.base64url().length(43), consent: z.base64url().length(86) }).optional(),
});

/** A shared ticket's contents without its secret. The addresses belong to several members. */
export const sharedTicketSchema = ticketSchema.omit({ tls_fingerprint: true }).extend({ customer_id: customerId });
export type SharedTicketTerms = z.infer<typeof sharedTicketSchema>;

/** An open ticket, without the data needed to redeem it. */
export const listedTicketSchema = z.object({
  /** The id that the new peer or client will have. A shared ticket has a `cli_` id of its own. */
  id: z.string(),
  type: z.enum(["peer", "client"]),
  /** The credential's name and scopes, if `type` is `client`. */
  name: z.string().optional(),
  scopes: z.array(z.string()).optional(),
  created_by: clientId,
  /** The peer that stores the ticket. Every member stores a shared ticket, so this is then the answering peer. */
  issued_by: peerId,
  expires_at: instant,
  /** For a shared ticket: how many hosts it admits in all, and how many more. */
  uses: z.int().optional(),
  uses_left: z.int().optional(),
});
export type ListedTicket = z.infer<typeof listedTicketSchema>;

export const redeemSchema = z.strictObject({
  /** Derived from the ticket's secret. */
  proof: bytes32,
  /** A secret tag that stays the same when this host retries. Only the first host to ask gets an answer. */
  host: bytes32,
  /** The new host's current time. Peers would refuse the records of a host whose clock is wrong. */
  time: instant,
});

export const redeemedSchema = z.object({
  peer_id: peerId,
  key_half: bytes32,
  invited_by: peerId,
  cluster_id: clusterId,
  license,
  license_root: licenseRoot,
  /** The records that make the new host a member. */
  records,
});
export type Redeemed = z.infer<typeof redeemedSchema>;

export const redeemSharedSchema = z.strictObject({
  /** The new host's admission, which the ticket's key has just signed, and to which the host's key consents. */
  admission: z.record(z.string(), z.unknown()),
});

export const redeemedSharedSchema = redeemedSchema.omit({ key_half: true });
export type RedeemedShared = z.infer<typeof redeemedSharedSchema>;

export const joinSchema = z.strictObject({
  peer_id: peerId,
  /** The peer's private key: 32 bytes (RFC 8032 seed). */
  secret_key: bytes32,
  name: name.optional(),
  cluster_id: clusterId,
  license,
  license_root: licenseRoot,
  records,
  /** A member that was reached, and its address. */
  invited_by: peerId,
  address,
  /** Present if the host replaces a member. The members then dial this host, and `address` is its own. */
  succession: successionClaimSchema.optional(),
});
export type Join = z.infer<typeof joinSchema>;
