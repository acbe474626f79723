/**
 * Handles shared tickets, each of which admits several hosts. Such a ticket is a client without scopes, so every member
 * knows it. Each host signs its own admission with the ticket's key. See section 11.5 of docs/internals/protocol.md.
 */
import type { ListedTicket } from "@arctic/client/schema";
import {
  endOfSharedTicket,
  fieldRefusal,
  isDown,
  isSharedTicket,
  openSharedTickets,
  Refusal,
} from "@arctic/controlplane/agent";
import {
  type Client,
  type ClientId,
  type Decider,
  isId,
  isJsonObject,
  issueRecord,
  type LiveRecord,
  type Millis,
  type PeerId,
  revoke,
  rfc3339FromMs,
  type SignedRecord,
  verifyRecord,
  versionAt,
} from "@arctic/core";
import { VERSION_PER_MS } from "@arctic/core/internal";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { applyDecisions } from "../access/decision.ts";
import { type Call, type Handlers, reply } from "../resources/context.ts";
import { notAboveProblem } from "../resources/credentials.ts";
import { hasScope } from "../resources/report.ts";
import { checkClock, licenseRootOf, membershipOf, recordsFor } from "./hosts.ts";

/** A ticket holds its expiry as 32 bits of seconds. */
const LATEST_EXPIRY_MS = Date.UTC(2100, 0);
const OTHER_MEMBERS_NAMED = 4;
const ADDRESSES_PER_OTHER_MEMBER = 2;

export const sharedTicketHandlers: Pick<Handlers, "createSharedTicket" | "redeemSharedTicket"> = {
  createSharedTicket: (call) => {
    const peer = call.peer();
    const { id, uses, expires_at } = call.body;
    requireScopes(call, "creating");
    const now = call.context.clock.now();
    if (Date.parse(expires_at) <= now || Date.parse(expires_at) > LATEST_EXPIRY_MS)
      throw fieldRefusal(`body.expires_at`, `not between ${rfc3339FromMs(now)} and the year 2100`);
    const credential = call.decide({ kind: "credential", id, sign: (by) => credentialFor(by, call.body) });
    const { scopes, invite } = (credential as LiveRecord).body ?? {};
    const hasTerms = isJsonObject(invite) && invite.uses === uses && invite.expires_at === expires_at;
    if (!hasTerms || !Array.isArray(scopes) || scopes.length > 0)
      throw new Refusal("INVALID_REQUEST", "X-Arctic-Decision: not a credential without scopes and with these terms");
    const terms = {
      expires_at,
      addresses: addressesFor(peer),
      cluster_id: peer.node.cluster.id,
      customer_id: peer.node.cluster.license.customer_id,
      license_root: licenseRootOf(peer),
    };
    applyDecisions(peer, credential);
    return reply(terms, { ticket_id: id, uses, expires_at });
  },
  redeemSharedTicket: (call) => {
    const peer = call.peer();
    const now = call.context.clock.now();
    const { admission, ticket } = signedAdmissionIn(call);
    checkClock("body.admission", versionAt(admission.version), now);
    checkOpen(peer, ticket, now);
    const peer_id = admission.id as PeerId;
    const records = peer.node.peers.isMember(peer_id) ? repeatedFor(peer, admission) : admit(peer, ticket, admission);
    return reply({ peer_id, ...membershipOf(peer, records) }, { peer_id, ticket_id: ticket.clientId });
  },
};

export function sharedTicketOf({ node }: LocalPeer, id: string): Client | undefined {
  const client = node.cluster.clients.get(id as ClientId);
  return isSharedTicket(client) ? client : undefined;
}

/** Lists the open shared tickets, including those that have no uses left. */
export function listedSharedTickets(peer: LocalPeer, now: Millis): ListedTicket[] {
  return openSharedTickets(peer.node.cluster.clients, now).map((ticket) => ({
    id: ticket.clientId,
    type: "peer",
    created_by: ticket.madeBy ?? ticket.clientId,
    issued_by: peer.identity.peerId,
    expires_at: `${ticket.invite?.expires_at}`,
    ...usesOf(peer, ticket),
  }));
}

/** Revokes the ticket's client. The admissions that it has signed stay valid. Throws Refusal and StoreError. */
export function withdrawSharedTicket(call: Call<"deleteTicket">, ticket: Client): void {
  const peer = call.peer();
  requireScopes(call, "withdrawing");
  if (ticket.ended !== undefined) return;
  const caller = call.caller?.clientId;
  if (caller !== undefined && !peer.node.cluster.clients.isAbove(caller, ticket))
    throw notAboveProblem(peer, ticket, "withdraw this ticket");
  const id = ticket.clientId;
  const sign = (by: Decider) => revoke(by, id, "its ticket was withdrawn");
  applyDecisions(peer, call.decide({ kind: "revocation", id, sign }));
}

function requireScopes(call: Call<"createSharedTicket"> | Call<"deleteTicket">, action: string): void {
  if (hasScope(call, "peers.write") && hasScope(call, "credentials.write")) return;
  throw new Refusal("FORBIDDEN", `${action} a shared ticket needs the scopes peers.write and credentials.write`);
}

/** Signs the ticket's credential for a caller that has sent the key's consent. Throws Refusal. */
function credentialFor(
  { crypto, operator, customerId, now, batch }: Decider,
  { id, uses, expires_at, key }: Call<"createSharedTicket">["body"],
): SignedRecord {
  if (key === undefined)
    throw new Refusal("SIGNATURE_NEEDED", "only the caller knows the ticket's key: use arctic peers invite --uses N", {
      signing_key_id: operator.keyId,
    });
  const body = { ...key, scopes: [], created_at: rfc3339FromMs(now), invite: { uses, expires_at } };
  const head = { kind: "credential", id, version: now * VERSION_PER_MS, customerId };
  return issueRecord(crypto, operator, head, { body, ...(batch && { batch }) });
}

/** Returns this peer's addresses, and some addresses of other members that are up. Relays come first among those. */
function addressesFor(peer: LocalPeer): string[] {
  const others = peer
    .otherAgents()
    .flatMap((view) => (isDown(view) ? [] : (peer.bodyOf(view.peerId) ?? [])))
    .filter(({ addresses }) => addresses.length > 0)
    .sort((a, b) => Number(b.is_relay === true) - Number(a.is_relay === true))
    .slice(0, OTHER_MEMBERS_NAMED)
    .flatMap(({ addresses }) => addresses.slice(0, ADDRESSES_PER_OTHER_MEMBER));
  return [...new Set([...peer.announcedAddresses(), ...others])];
}

/** Returns the request's admission and the ticket that signed it. Throws Refusal. */
function signedAdmissionIn(call: Call<"redeemSharedTicket">): { admission: SignedRecord; ticket: Client } {
  const verified = verifyRecord(call.context.crypto, call.body.admission);
  if (!verified.ok || verified.value.kind !== "admission" || !isId("peer", verified.value.id))
    throw new Refusal("INVALID_REQUEST", "body.admission: not a signed admission");
  const ticket = sharedTicketOf(call.peer(), verified.value.owner);
  if (ticket === undefined) throw new Refusal("NOT_FOUND", "this peer does not know the ticket");
  return { admission: verified.value, ticket };
}

function checkOpen({ node }: LocalPeer, ticket: Client, now: Millis): void {
  const { clients } = node.cluster;
  const isReplaced = (clients.key(ticket.clientId)?.opensUntil ?? 0) <= now;
  const reason = isReplaced ? "withdrawn" : endOfSharedTicket(clients, ticket, now);
  if (reason === "expired")
    throw new Refusal("FORBIDDEN", `the ticket expired at ${ticket.invite?.expires_at}`, { reason });
  if (reason === "withdrawn")
    throw new Refusal("FORBIDDEN", "the ticket was withdrawn, or the operator that created it was revoked", { reason });
}

/** Admits the host at once, so that the next request counts it. Returns the host's records. Throws Refusal and StoreError. */
function admit(peer: LocalPeer, ticket: Client, admission: SignedRecord): readonly SignedRecord[] {
  const { uses, uses_left } = usesOf(peer, ticket);
  if (uses_left === 0)
    throw new Refusal("FORBIDDEN", `the ticket is used up: it has admitted ${uses} of ${uses} hosts`, {
      reason: "used",
    });
  const records = recordsFor(peer, admission);
  applyDecisions(peer, admission);
  return records;
}

/** Returns the records of a host that asks again, for example after a lost reply. That costs no further use. */
function repeatedFor(peer: LocalPeer, { id, owner }: SignedRecord): readonly SignedRecord[] {
  const { registry } = peer.node;
  const held = registry.get("admission", owner, id);
  const credential = credentialOf(peer, owner);
  if (held === undefined || credential === undefined || peer.bodyOf(id as PeerId) !== undefined)
    throw new Refusal("CONFLICT", `a host with the same keys has joined already, as ${id}`, { reason: "joined" });
  return [...recordsFor(peer, credential), held];
}

function credentialOf({ node }: LocalPeer, ticketId: string): SignedRecord | undefined {
  const { clients } = node.cluster;
  const creator = clients.get(ticketId as ClientId)?.madeBy;
  return node.registry
    .live("credential")
    .find((one) => one.id === ticketId && clients.deciderOf(one)?.clientId === creator);
}

/** A host keeps its use after it has left or was revoked. */
function usesOf({ node }: LocalPeer, { clientId, invite }: Client): { uses: number; uses_left: number } {
  const admitted = new Set(node.registry.live("admission").map(({ id }) => id as PeerId));
  const used = [...admitted].filter((id) => node.cluster.ownerOf(id) === clientId).length;
  const uses = Number.isSafeInteger(invite?.uses) ? (invite?.uses ?? 0) : 0;
  return { uses, uses_left: Math.max(0, uses - used) };
}
