/** Serves older nodes. Up to 0.5, they know no invites for many nodes, leases or checkpoints. Up to 0.6, they keep only a shared value's first version. */
import type { ClusterNode, PeerId } from "@arctic/core";

export const FLEET_FEATURE = "fleets";
export const SHARED_FEATURE = "shared";
/** The node drops expired deletions of shared values. Up to 0.7, a node keeps them all. */
export const EXPIRY_FEATURE = "expiring-deletions";
/** The node has a store. Up to 0.6, a node does not say so. */
export const STORE_FEATURE = "store";

/** Returns the members that do not announce a feature. A member whose record has not arrived is among them if `isStrict`. */
export function membersWithout(feature: string, node: ClusterNode, isStrict: boolean): readonly PeerId[] {
  const members = node.peers.list().filter(({ standing }) => standing === "member");
  return members.flatMap(({ peerId }) => {
    const record = node.registry.get("peer", peerId, peerId);
    if (record === undefined || !("body" in record)) return isStrict ? [peerId] : [];
    const { features } = record.body;
    return Array.isArray(features) && features.includes(feature) ? [] : [peerId];
  });
}
