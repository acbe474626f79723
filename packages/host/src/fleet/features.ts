/** The strings in the field `features` of a node's peer record. */
import type { ClusterNode, PeerId } from "@arctic/core";
import { HostError } from "../base/host-error.ts";

const NEWEST = "expiring-deletions";
/** Every node announces these, because a node of the last release holds back whatever a member does not announce. */
export const FEATURES: readonly string[] = ["fleets", "shared", NEWEST];
/** Only a node with a store announces this. */
export const HAS_STORE = "store";

/** Returns `undefined` until the node's record has arrived. */
export function featuresOf(node: ClusterNode, peer: PeerId): readonly unknown[] | undefined {
  const record = node.registry.get("peer", peer, peer);
  if (record === undefined || !("body" in record)) return undefined;
  return Array.isArray(record.body.features) ? record.body.features : [];
}

/**
 * Throws HostError while a member runs that is too old to keep shared values, or the terms of an invite. The record of
 * a stopped member does not say with which version it will return.
 */
export function refuseIfOutdated(node: ClusterNode): void {
  for (const { peerId, standing, link, reachedBy } of node.peers.list()) {
    const isRunning = standing === "member" && (link !== undefined || reachedBy > 0);
    if (isRunning && featuresOf(node, peerId)?.includes(NEWEST) === false)
      throw new HostError(
        "write_refused",
        `the node ${peerId} is too old: upgrade @arctic/host there, or remove that node`,
      );
  }
}
