import { type Rejection, rejectionOf } from "../../base/rejection.ts";
import { base64urlFromBytes } from "../../encoding/base64url.ts";
import { type ClusterId, type PeerId, ulidOf } from "../../identity/id.ts";
import { checkRecordProof, type SignedRecord, versionAt } from "../../registry/record.ts";
import type { Authority } from "../../trust/authority.ts";
import type { Greeting } from "../../trust/handshake.ts";
import { endOfInvite, expiryOfKey } from "../../trust/invites.ts";
import type { Dial } from "../state/dial.ts";
import type { Link } from "../state/link.ts";
import type { NodeState } from "../state/state.ts";
import { checkLicensed } from "./licensing.ts";

/** Refuses the peer that answered a dial if it is not the intended peer. */
export function checkAnswering(state: NodeState, theirs: Greeting, { cause }: Dial): Rejection | undefined {
  if (cause.type === "member")
    return theirs.peer_id === cause.peer ? undefined : rejectionOf("handshake_wrong_peer", theirs.peer_id);
  if (cause.expectKey !== undefined && base64urlFromBytes(cause.expectKey) !== theirs.public_key)
    return rejectionOf("handshake_key_unexpected", `its key is ${theirs.public_key}`);
  // In a fleet, the address may belong to a member that this peer has not heard of.
  if (state.hooks.fleet || state.isMember(theirs.peer_id)) return undefined;
  if (cause.admission === undefined) return rejectionOf("admission_needed", theirs.peer_id);
  const withoutRight = checkRight(state, cause.admission);
  if (withoutRight !== undefined) return withoutRight;
  if (cause.admission.id !== theirs.peer_id) return rejectionOf("handshake_wrong_peer", theirs.peer_id);
  // The cluster may have changed since the dial began.
  return checkRoom(state, theirs.peer_id);
}

/**
 * Refuses a cluster that wants to take this peer in, unless the owner has opened the peer to the asking key or to any
 * key. A peer that this peer invited may already have moved into this cluster, and a move would leave it alone there.
 * So after sending an invitation, this peer follows only the peer that it invited. If two peers invite each other, the
 * peer with the younger cluster moves.
 */
export function checkTakeover(state: NodeState, theirs: Greeting, cluster: ClusterId): Rejection | undefined {
  const { open } = state;
  const { invited = [] } = state.flags;
  if (open === undefined || state.now.wall >= open.until)
    return rejectionOf(
      "peer_not_accepted",
      "this peer belongs to a cluster, and its owner has not opened it to another",
    );
  if (open.acceptKey !== undefined && open.acceptKey !== theirs.public_key)
    return rejectionOf("peer_not_accepted", "this peer is open to another key");
  if (invited.some((peer) => peer !== theirs.peer_id))
    return rejectionOf("peer_not_accepted", "this peer has invited a different peer");
  if (invited.length > 0 && ulidOf(cluster) > ulidOf(state.cluster))
    return rejectionOf("peer_not_accepted", "this peer has invited the other one, and its own cluster is older");
  return undefined;
}

/** Refuses an operator's admission that would have no effect, or for which this cluster has no room. */
export function checkAdmission(state: NodeState, admission: SignedRecord): Rejection | undefined {
  const proven = checkRecordProof(state.crypto, admission);
  if (!proven.ok) return proven.rejection;
  const licensed = checkLicensed(state, "admission");
  if (!licensed.ok) return licensed.rejection;
  return checkRight(state, admission) ?? checkRoom(state, admission.id as PeerId);
}

function checkRight({ authority }: NodeState, admission: SignedRecord): Rejection | undefined {
  if (authority.clients.deciderOf(admission, "peers.write") || authority.clients.deciderOf(admission)?.invite)
    return undefined;
  return rejectionOf("decision_without_right", `the admission of ${admission.id}`);
}

/**
 * Refuses to add a peer if this peer cannot take another member into its cluster. `newcomer` is the peer that the
 * operator admits, if it is already known.
 */
export function checkRoom(state: NodeState, newcomer: PeerId | undefined): Rejection | undefined {
  if (!state.isTakingPart()) return rejectionOf("peer_left");
  const ending = state.authority.endingOf(state.self);
  if (ending !== undefined)
    return rejectionOf("peer_revoked", `by ${ending.by}: the other members would not accept the newcomer`);
  if (newcomer !== undefined && hasEnded(state.authority, newcomer)) return rejectionOf("peer_ended", newcomer);
  const count = state.members().length;
  if (count < state.license.max_nodes) return undefined;
  return rejectionOf("node_limit_exceeded", `${count} of ${state.license.max_nodes}`);
}

/**
 * True if this peer enforces the terms of invites on a link. It trusts members to have done so. A stranger that this peer
 * has dialled may have been a member since before its invite ended.
 */
export function isGatekeeperOn(state: NodeState, { peer, direction }: Link): boolean {
  const standing = state.latestAuthority.standingOf(peer) ?? state.standingOf(peer);
  return standing === undefined ? direction === "in" : standing !== "member";
}

/**
 * True if an invite signed the record, and its terms or the license allow no further peer.
 * @param shown the ids of the records that this peer has learned from the same guest
 */
export function isInviteClosed(state: NodeState, record: SignedRecord, shown: ReadonlySet<string>): boolean {
  const created = [...state.registry.live("credential"), ...state.registry.live("rotation")];
  const ofKey = created.find(({ id }) => id === record.owner);
  // A peer that never knew the invite, as after a restore, cannot tell a late newcomer from a member that it has missed.
  const usedAt = shown.has(record.owner) ? versionAt(record.version) : state.now.wall;
  return !!(
    (ofKey && usedAt >= expiryOfKey(ofKey)) ||
    endOfInvite(state.latestAuthority, record.owner, state.now.wall) ||
    (state.latestAuthority.clients.deciderOf(record)?.invite && checkRoom(state, undefined))
  );
}

/** True for a peer that left or was revoked. Another admission does not bring it back. */
export function hasEnded(authority: Authority, peer: PeerId): boolean {
  const standing = authority.standingOf(peer);
  return standing === "left" || standing === "revoked";
}
