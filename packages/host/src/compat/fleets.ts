/** Serves 0.5 and older nodes, which know neither invites for many nodes, nor leases, nor checkpoints. */
import type { ClusterNode, PeerId } from "@arctic/core";

export const FLEET_FEATURE = "fleets";

/** Returns the members that do not announce fleets. A member whose record has not arrived is among them if `isStrict`. */
export function membersWithoutFleets(node: ClusterNode, isStrict: boolean): readonly PeerId[] {
  const members = node.peers.list().filter(({ standing }) => standing === "member");
  return members.flatMap(({ peerId }) => {
    const record = node.registry.get("peer", peerId, peerId);
    if (record === undefined || !("body" in record)) return isStrict ? [peerId] : [];
    const { features } = record.body;
    return Array.isArray(features) && features.includes(FLEET_FEATURE) ? [] : [peerId];
  });
}
