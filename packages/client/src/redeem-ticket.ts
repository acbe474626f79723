/** Turns a host's ticket into a membership, for programs that embed core. */
import { randomBytes } from "node:crypto";
import {
  base64urlFromBytes,
  bytesFromBase64url,
  type ClusterId,
  type Identity,
  type License,
  type LicenseRoot,
  mintedAt,
  rfc3339FromMs,
  type SignedRecord,
} from "@arctic/core";
import { systemClock } from "./base/clock.ts";
import { createClient } from "./client.ts";
import { ApiError } from "./http/error.ts";
import { hostTagOf, invitedIdentity, proofOf, readSharedTicket, readTicket } from "./portable/ticket.ts";

/** The data that core's `createClusterNode` needs to start as a member. `identity` contains a secret key. */
export interface Membership {
  readonly identity: Identity;
  readonly roots: readonly LicenseRoot[];
  readonly license: License;
  readonly cluster: ClusterId;
  /** The records that admit the new member. Pass them as `stored.records`. */
  readonly records: readonly SignedRecord[];
  /** The inviting agent's addresses, for the input `join`. */
  readonly addresses: readonly string[];
}

const COMPLAINTS = {
  missing: "the text contains no ticket: create one with arctic peers invite",
  newer: "the ticket is from a newer version of Arctic: upgrade @arctic/client",
  damaged: "the ticket is damaged: copy all of it again",
};

/**
 * Redeems a ticket from `arctic peers invite` at the inviting agent. Throws a TypeError if the text contains no valid
 * ticket. Otherwise it throws the same errors as a client's methods.
 *
 * @param hostKey 32 secret bytes. Only a caller with the same bytes can redeem the ticket again, for example after a lost reply.
 *   They are random by default.
 * @example
 * ```ts
 * const { identity, roots, license, cluster, records, addresses } = await redeemTicket(ticket);
 * ```
 */
export async function redeemTicket(text: string, hostKey: Uint8Array = randomBytes(32)): Promise<Membership> {
  const ticket = readTicket(text);
  if (readSharedTicket(text) !== "missing")
    throw new TypeError("only arctic join accepts a shared ticket: create a ticket without --uses and --expires");
  if (typeof ticket === "string") throw new TypeError(COMPLAINTS[ticket]);
  const { secret, addresses } = ticket;
  const client = createClient({
    endpoints: addresses,
    trust: { type: "fingerprints", sha256: [ticket.tlsFingerprint] },
  });
  try {
    const { peer_id, key_half, cluster_id, license, license_root, records } = await client.redeemTicket({
      proof: base64urlFromBytes(proofOf(secret)),
      host: base64urlFromBytes(hostTagOf(secret, hostKey)),
      time: rfc3339FromMs(systemClock.now()),
    });
    const identity = invitedIdentity(secret, bytesFromBase64url(key_half) ?? new Uint8Array(), mintedAt(peer_id));
    const isPromised = cluster_id === ticket.clusterId && license_root.public_key === ticket.licenseRoot;
    if (!isPromised || identity.peerId !== peer_id)
      throw new ApiError(
        client.currentEndpoint(),
        200,
        "REPLY_MALFORMED",
        "the agent's reply does not match the ticket",
      );
    return {
      identity,
      roots: [license_root],
      // Core verifies the license under the root that the ticket names.
      license: license as unknown as License,
      cluster: cluster_id,
      records: records as unknown as SignedRecord[],
      addresses,
    };
  } finally {
    client.close();
  }
}
