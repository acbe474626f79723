import type { RedeemedShared, TicketTerms } from "@arctic/client/schema";
import { Refusal } from "@arctic/controlplane/agent";
import {
  admitPeer,
  base64urlFromBytes,
  bytesFromBase64url,
  LIMITS,
  type Millis,
  msFromRfc3339,
  rfc3339FromMs,
  type SignedRecord,
} from "@arctic/core";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { OpenTicket } from "../../storage/state/tickets.ts";
import { refusalFromRejection } from "../http/refusals.ts";
import { type Call, type Handlers, reply } from "../resources/context.ts";
import { isInviterValid } from "./open-tickets.ts";

/**
 * Handles tickets for hosts. An operator admits a peer that does not exist yet, and the host that redeems the ticket
 * becomes that peer. Its key is derived from a half that this peer keeps and a secret that only the ticket contains, so
 * this peer cannot admit a host by itself.
 */
export const ticketHandlers: Pick<Handlers, "createTicket" | "redeemTicket"> = {
  createTicket: (call) => {
    const peer = call.peer();
    const { body, context } = call;
    const { peer_id } = body;
    const admission = call.decide({ kind: "admission", id: peer_id, sign: (by) => admitPeer(by, peer_id) });
    recordsFor(peer, admission);
    const expires_at = context.clock.now() + TICKET_MS;
    context.tickets.add({ ...body, admission, expires_at });
    return reply(ticketTerms(call, expires_at), { peer_id });
  },
  redeemTicket: (call) => {
    const peer = call.peer();
    const { body, context } = call;
    checkClock("body.time", msFromRfc3339(body.time) ?? 0, context.clock.now());
    const ticket = openTicketFor(call);
    const records = recordsFor(peer, ticket.admission);
    if (ticket.host === undefined) context.tickets.bind(ticket, body.host);
    const { peer_id, key_half } = ticket;
    return reply({ peer_id, key_half, ...membershipOf(peer, records) }, { peer_id });
  },
};

export const TICKET_MS = 3_600_000;

export function ticketTerms(
  { peer, context }: Pick<Call<"createTicket">, "peer" | "context">,
  expiresAt: number,
): TicketTerms {
  return {
    expires_at: rfc3339FromMs(expiresAt),
    addresses: [...peer().announcedAddresses()],
    tls_fingerprint: context.tlsFingerprint,
    cluster_id: peer().node.cluster.id,
    license_root: licenseRootOf(peer()),
  };
}

/** Returns what a new host needs to start as a member, apart from its identity. */
export function membershipOf(peer: LocalPeer, records: readonly SignedRecord[]): Omit<RedeemedShared, "peer_id"> {
  return {
    invited_by: peer.identity.peerId,
    cluster_id: peer.node.cluster.id,
    license: peer.node.cluster.license as Record<string, unknown>,
    license_root: licenseRootOf(peer),
    records: records as unknown as Record<string, unknown>[],
  };
}

function openTicketFor({ context, body, peer }: Call<"redeemTicket">): OpenTicket {
  const { clock, crypto, tickets } = context;
  const hash = crypto.sha256(bytesFromBase64url(body.proof) ?? new Uint8Array());
  const ticket = tickets.find(base64urlFromBytes(hash), clock.now());
  if (ticket === undefined || !isInviterValid(peer(), ticket.admission, clock.now()))
    throw new Refusal(
      "NOT_FOUND",
      "this ticket is not valid: it was used or withdrawn, or it is more than an hour old",
    );
  if (ticket.host === undefined || ticket.host === body.host) return ticket;
  throw new Refusal("CONFLICT", "another host has used this ticket", { peer_id: ticket.peer_id });
}

/** Refuses a joining host whose clock is wrong, before its ticket is used up. */
export function checkClock(field: string, hostTime: Millis, now: Millis): void {
  if (Math.abs(hostTime - now) <= LIMITS.clockToleranceMs) return;
  const time = rfc3339FromMs(now);
  const message = `${field}: the new host's clock shows ${rfc3339FromMs(hostTime)}, and this peer's ${time}`;
  throw new Refusal("INVALID_REQUEST", message, { time });
}

/** Returns the records that make the admitted peer a member. Throws Refusal if it cannot join now. */
export function recordsFor(peer: LocalPeer, admission: SignedRecord): readonly SignedRecord[] {
  const records = peer.node.cluster.recordsFor(admission);
  if (records.ok) return records.value;
  throw refusalFromRejection(records.rejection);
}

/** Returns the root that signed this peer's license, limited to this customer for use by a joining host. */
export function licenseRootOf({ roots, node }: LocalPeer): TicketTerms["license_root"] {
  const { key_id, customer_id } = node.cluster.license;
  const named = roots.filter((root) => root.key_id === key_id);
  const root = named.find((one) => one.customer_id === customer_id) ?? named[0];
  if (root === undefined)
    throw new Refusal("LICENSE_INVALID", `${key_id}, which signed this peer's license, is not among its license roots`);
  return { key_id, public_key: root.public_key, customer_id };
}
