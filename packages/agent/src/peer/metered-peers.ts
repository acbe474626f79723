import type { PeerId } from "@arctic/core";
import type { LocalPeer } from "./local-peer.ts";

/**
 * Asks core to ping a peer on a metered path whenever the data plane has doubted that path. Gossip seldom pings such a
 * peer by itself.
 */
export function watchMeteredPeers(peer: LocalPeer): void {
  let known = new Map<string, number>();
  peer.subscribe((notice) => {
    if (notice.type !== "services_observed") return;
    const before = known;
    known = new Map(peer.dataplane.activity?.peers.map(({ peer_id, checks }) => [peer_id, checks]));
    for (const [other, checks] of known) {
      const id = other as PeerId;
      if (checks !== before.get(other) && hasMeteredPath(peer, id)) peer.feed({ type: "probe", peer: id });
    }
  });
}

/** Whether this peer or the other peer is metered. */
export function hasMeteredPath(peer: LocalPeer, other: PeerId): boolean {
  return peer.ownBody()?.is_metered === true || peer.bodyOf(other)?.is_metered === true;
}
