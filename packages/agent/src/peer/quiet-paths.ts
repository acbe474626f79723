import type { PeerId } from "@arctic/core";
import type { LocalPeer } from "./local-peer.ts";

/**
 * Lets the data plane watch the paths that have no traffic. Gossip seldom pings a peer on an idle or a metered path, so
 * this function asks core for a ping whenever the data plane has doubted a path.
 */
export function shareWatchOfPaths(peer: LocalPeer): void {
  let known = new Map<string, number>();
  let watched: readonly PeerId[] = [];
  peer.subscribe((notice) => {
    if (notice.type !== "services_observed") return;
    const { activity } = peer.dataplane;
    const before = known;
    known = new Map(activity?.peers.map(({ peer_id, checks }) => [peer_id, checks]));
    for (const [other, checks] of known) {
      const id = other as PeerId;
      const isQuiet = watched.includes(id) || hasMeteredPath(peer, id);
      if (checks !== before.get(other) && isQuiet) peer.feed({ type: "probe", peer: id });
    }
    // Only an open, direct link shows whether the agents' own path works.
    const linked = ((activity?.idle_peer_ids ?? []) as PeerId[]).filter(
      (id) => peer.dataplane.pathTo(id).path === "direct",
    );
    if (linked.join() === watched.join()) return;
    watched = linked;
    peer.feed({ type: "paths_watched", peers: watched });
  });
}

/** Whether this peer or the other peer is metered. */
export function hasMeteredPath(peer: LocalPeer, other: PeerId): boolean {
  return peer.ownBody()?.is_metered === true || peer.bodyOf(other)?.is_metered === true;
}
