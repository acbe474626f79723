/**
 * Serves peers of 0.2 to 0.5: they know neither `removals_until` nor a license's `former_operators`, so they would
 * disagree with later peers about the decisions that these fields keep valid.
 */
import { type Crypto, isOperatorKeyId, type License, type PeerId } from "@arctic/core";
import { capabilitiesOf } from "@arctic/core/access";
import { authorityAfter } from "@arctic/core/internal";
import type { LocalPeer } from "../../peer/local-peer.ts";

/** Returns the names of the agents among `members` that cannot keep the removals of a revoked client. */
export function agentsThatUndoRemovals(
  peer: LocalPeer,
  members: readonly PeerId[] = peer.otherMembers().map(({ peerId }) => peerId),
): string[] {
  return members.flatMap((id) => {
    const body = id === peer.identity.peerId || peer.isFollower(id) ? undefined : peer.bodyOf(id);
    return body === undefined || capabilitiesOf(body).keepsRemovals ? [] : [body.name];
  });
}

/** Returns the reason why some members would read the license differently from this peer, or `undefined`. */
export function whyMisread(crypto: Crypto, peer: LocalPeer, license: License): string | undefined {
  const { node } = peer;
  const meant = authorityAfter(crypto, node, { license });
  const outdated = agentsThatUndoRemovals(peer, meant.members()).join(", ");
  if (outdated === "") return undefined;
  if (license.former_operators?.length)
    return `Arctic on ${outdated} is too old for a license that replaces its operator: upgrade it, or revoke that peer in the license with --end`;
  const ends = license.ends?.map(({ id, decisions_until }) => ({ id, decisions_until }));
  const read = authorityAfter(crypto, node, { license: { ...license, ends } });
  const decisions = [...node.registry.all()].filter(({ owner }) => isOperatorKeyId(owner));
  if (decisions.every((record) => meant.isHeld(record, true) === read.isHeld(record, true))) return undefined;
  return `Arctic on ${outdated} is too old to keep what the revoked credential removed: upgrade it, or renew the license with --undo-removals`;
}
