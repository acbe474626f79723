/** Lists and ends open tickets. The peer that issued a ticket keeps it, and gossips its list of tickets. */

import { type ListedTicket, listedTicketSchema } from "@arctic/client/schema";
import { MAX_REPORT_BYTES, reportBodyOf, TICKET_REPORT } from "@arctic/controlplane/agent";
import { type Millis, type OperatorKeyId, type PeerId, rfc3339FromMs, type SignedRecord } from "@arctic/core";
import { StoreError } from "@arctic/core/host";
import * as z from "zod";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { OpenTicket, Tickets } from "../../storage/state/tickets.ts";

const ticketReportSchema = z.object({ tickets: z.array(listedTicketSchema), is_partial: z.boolean().optional() });

/**
 * Whether the key that signed a ticket is still valid. A revoked operator's earlier decisions still count, so only this
 * check ends its open tickets.
 */
export function isInviterValid({ node }: LocalPeer, { owner }: SignedRecord, now: Millis): boolean {
  return now < (node.cluster.clients.key(owner as OperatorKeyId)?.opensUntil ?? 0);
}

/** Reads the revocation records directly, because an invited peer is not among the node's peers yet. */
function isRevoked({ node }: LocalPeer, invited: string): boolean {
  const revocations = node.registry.live("revocation").filter(({ id }) => id === invited);
  return revocations.some((record) => node.cluster.clients.deciderOf(record, "peers.write") !== undefined);
}

function ownTickets(peer: LocalPeer, tickets: Tickets, now: Millis): ListedTicket[] {
  return tickets.decisions(now).flatMap(({ decision, expiresAt }) => {
    const key = peer.node.cluster.clients.key(decision.owner as OperatorKeyId);
    if (key === undefined || !isInviterValid(peer, decision, now)) return [];
    const { name, scopes } = ("body" in decision ? decision.body : {}) as Pick<ListedTicket, "name" | "scopes">;
    const type = decision.kind === "admission" ? "peer" : "client";
    const terms = { created_by: key.clientId, issued_by: peer.identity.peerId, expires_at: rfc3339FromMs(expiresAt) };
    return { id: decision.id, type, name, scopes, ...terms };
  });
}

/** Returns the body of the record that lists this peer's tickets. */
export function ticketReport(peer: LocalPeer, tickets: Tickets, now: Millis): z.infer<typeof ticketReportSchema> {
  const all = ownTickets(peer, tickets, now);
  let bytes = 0;
  const fitting = all.filter((ticket) => {
    bytes += Buffer.byteLength(JSON.stringify(ticket)) + 1;
    return bytes < MAX_REPORT_BYTES;
  });
  return { tickets: fitting, ...(fitting.length < all.length && { is_partial: true }) };
}

/**
 * Returns the cluster's open tickets. `partial_at` lists the peers that have more tickets than their record can hold.
 */
export function openTickets(
  peer: LocalPeer,
  own: Tickets,
  now: Millis,
): { tickets: ListedTicket[]; partial_at: PeerId[] } {
  const reports = peer.otherMembers().flatMap(({ peerId }) => {
    const report = reportBodyOf(peer, TICKET_REPORT, peerId, ticketReportSchema);
    return report === undefined ? [] : { ...report, peerId };
  });
  const others = reports.flatMap(({ tickets, peerId }) => tickets.map((one) => ({ ...one, issued_by: peerId })));
  const { cluster } = peer.node;
  const isOpen = ({ id, expires_at, created_by }: ListedTicket) =>
    now < Date.parse(expires_at) &&
    peer.bodyOf(id as PeerId) === undefined &&
    !isRevoked(peer, id) &&
    cluster.clients.get(id as ListedTicket["created_by"]) === undefined &&
    cluster.clients.get(created_by)?.ended === undefined;
  return {
    tickets: [...ownTickets(peer, own, now), ...others].filter(isOpen),
    partial_at: reports.flatMap(({ is_partial, peerId }) => (is_partial ? peerId : [])),
  };
}

/** Ends a host's ticket, and deletes the network that was prepared for it. Throws StoreError. */
export function endTicket(peer: LocalPeer, tickets: Tickets, { peer_id, endings = [] }: OpenTicket): void {
  // If the network was changed later, that change wins, and the deletion is refused or has no effect.
  if (!peer.node.peers.isMember(peer_id))
    for (const record of endings) peer.feed({ type: "decide", records: [record] });
  tickets.forget(peer_id);
}

/**
 * Ends the tickets that have expired, or whose operator or invited peer was revoked. After a storage error, the next
 * call tries again.
 */
export function endLapsedTickets(peer: LocalPeer, tickets: Tickets, now: Millis): void {
  const lapsed = tickets.ofHosts.filter(
    ({ peer_id, expires_at, admission }) =>
      now >= expires_at || !isInviterValid(peer, admission, now) || isRevoked(peer, peer_id),
  );
  try {
    for (const ticket of lapsed) endTicket(peer, tickets, ticket);
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
  }
}
