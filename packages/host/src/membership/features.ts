import type { ClusterNode, PeerId } from "@arctic/core";

/** Returns the field `features` of a node's peer record, or `undefined` until that record has arrived. */
export function featuresOf(node: ClusterNode, peer: PeerId): readonly unknown[] | undefined {
  const record = node.registry.get("peer", peer, peer);
  if (record === undefined || !("body" in record)) return undefined;
  return Array.isArray(record.body.features) ? record.body.features : [];
}
