import type { Client } from "@arctic/agent/client";
import { base64urlFromBytes, nobleCrypto } from "@arctic/core";
import type { KnownCluster } from "../config/config.ts";
import { EXIT, Failure } from "../host/failure.ts";
import { invitedIdentity, proofOf, ticketText } from "./ticket.ts";

export interface IssuedTicket {
  readonly ticket: string;
  /** The id that the new host will have. */
  readonly peer_id: string;
  readonly expires_at: string;
}

/** Lets one new host join the cluster. `known`: the cluster as the configuration has it, which the agent must agree with. */
export async function invite(client: Client, known: KnownCluster | undefined): Promise<IssuedTicket> {
  const secret = nobleCrypto.randomBytes(32);
  const half = nobleCrypto.randomBytes(32);
  const { peerId } = invitedIdentity(secret, half, Date.now());
  const terms = await client.createTicket({
    peer_id: peerId,
    key_half: base64urlFromBytes(half),
    proof_hash: base64urlFromBytes(nobleCrypto.sha256(proofOf(secret))),
  });
  const { cluster_id, license_root, expires_at } = terms;
  const isKnown = known === undefined || known.cluster_id === cluster_id;
  if (!isKnown || (known?.license_root ?? license_root.public_key) !== license_root.public_key)
    throw new Failure(
      EXIT.authentication,
      "CLUSTER_UNEXPECTED",
      `${client.currentEndpoint()} names another cluster or license root than the configuration; no ticket was made.`,
      { next: "That host may be compromised. If you changed the license root yourself, delete license_root there." },
    );
  const ticket = ticketText({
    expiresAt: Date.parse(expires_at),
    secret,
    licenseRoot: license_root.public_key,
    tlsFingerprint: terms.tls_fingerprint,
    clusterId: cluster_id,
    addresses: terms.addresses,
  });
  return { ticket, peer_id: peerId, expires_at };
}

/** Instructions for using the ticket. */
export function joinInstructions({ ticket }: IssuedTicket): string {
  return `To add a host, run there:  arctic join ${ticket}  (one host, valid for 1 hour)`;
}
