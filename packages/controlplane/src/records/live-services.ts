import { isTombstone, type LiveRecord, type OwnerId, type PeerId, type ServiceBody } from "@arctic/core";
import type { RecordView } from "./view.ts";

/** A service's record. Its owner is the source peer. */
export type ServiceRecord = LiveRecord & { readonly owner: PeerId };

/** Returns the members' services, except those that an operator has ended. */
export function liveServices(peer: RecordView): ServiceRecord[] {
  const { policy } = peer;
  return heldServices(peer).filter(({ id }) => policy.approvalOf(id) !== "ended");
}

/**
 * Returns the members' services, including ended services that their source has not deleted yet. Records of non-members
 * are ignored.
 */
export function heldServices(peer: RecordView): ServiceRecord[] {
  return peer.node.registry.live("service").filter((record) => isHeld(peer, record));
}

export function isHeld(peer: RecordView, record: LiveRecord): record is ServiceRecord {
  return record.owner === peer.identity.peerId || peer.node.peers.isMember(record.owner);
}

/** Looks up a single service of {@link liveServices} without scanning the others. */
export function liveService(peer: RecordView, owner: OwnerId, id: string): ServiceRecord | undefined {
  const record = peer.node.registry.get("service", owner, id);
  if (record === undefined || isTombstone(record) || !isHeld(peer, record)) return undefined;
  return peer.policy.approvalOf(id) === "ended" ? undefined : record;
}

/** The registry has validated the body already. */
export function bodyOf(record: LiveRecord): ServiceBody {
  return record.body as unknown as ServiceBody;
}
