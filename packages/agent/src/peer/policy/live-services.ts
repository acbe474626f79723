import type { LiveRecord, PeerId } from "@arctic/core";
import type { LocalPeer } from "../local-peer.ts";

/** A service's record. Its owner is the source peer. */
export type ServiceRecord = LiveRecord & { readonly owner: PeerId };

/** Returns the members' services, except those that an operator has ended. */
export function liveServices(peer: LocalPeer): ServiceRecord[] {
  const { policy } = peer;
  return heldServices(peer).filter(({ id }) => policy.approvalOf(id) !== "ended");
}

/**
 * Returns the members' services, including ended services that their source has not deleted yet. Records of non-members
 * are ignored.
 */
export function heldServices(peer: LocalPeer): ServiceRecord[] {
  return peer.node.registry.live("service").filter((record) => isHeld(peer, record));
}

export function isHeld(peer: LocalPeer, record: LiveRecord): record is ServiceRecord {
  return record.owner === peer.identity.peerId || peer.node.peers.isMember(record.owner);
}
