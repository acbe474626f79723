/** Tells core what the data plane's links show about the paths to other peers. */

import { isDown } from "@arctic/controlplane/agent";
import type { PeerId } from "@arctic/core";
import type { Clock } from "../base/host/clock.ts";
import { LinkHints, type PeerLinks } from "../gateway/network/link-hints.ts";
import type { LocalPeer } from "./local-peer.ts";
import { hasMeteredPath } from "./quiet-paths.ts";

/** Asks core to dial a peer to which a data link works, and to ping a peer whose data link has broken. */
export function followDataLinks(peer: LocalPeer, clock: Pick<Clock, "elapsedMs">): void {
  const hints = new LinkHints();
  peer.subscribe((notice) => {
    if (notice.type !== "services_observed") return;
    for (const hint of hints.advance(linksOf(peer), clock.elapsedMs())) peer.feed(hint);
  });
}

function linksOf(peer: LocalPeer): Map<PeerId, PeerLinks> {
  const linksByPeer = new Map<PeerId, PeerLinks>();
  for (const view of peer.otherMembers()) {
    const observed = peer.dataplane.linkTo(view.peerId);
    if (observed === undefined) continue;
    linksByPeer.set(view.peerId, {
      direct: observed.relay_id === undefined ? observed.links_open : 0,
      segmentsSent: observed.path?.segments_sent ?? 0,
      isAgentLinked: view.reachability === "connected",
      isDown: isDown(view),
      isMetered: hasMeteredPath(peer, view.peerId),
    });
  }
  return linksByPeer;
}
