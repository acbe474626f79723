import type { PeerId } from "@arctic/core";
import type { Clock } from "../host/clock.ts";
import { DeadPeerDetection, type PeerTraffic, trafficOf } from "../network/dead-peer-detection.ts";
import type { LocalPeer } from "./local-peer.ts";

/**
 * Asks core to ping the peers on metered paths whose traffic has stopped. While traffic flows, failures are thus
 * detected at the usual speed.
 */
export function watchMeteredPeers(peer: LocalPeer, clock: Pick<Clock, "elapsedMs">): void {
  const detection = new DeadPeerDetection();
  peer.subscribe((notice) => {
    if (notice.type !== "services_observed") return;
    for (const silent of detection.advance(meteredTraffic(peer), clock.elapsedMs()))
      peer.feed({ type: "probe", peer: silent });
  });
}

/** Whether this peer or the other peer is metered. */
export function hasMeteredPath(peer: LocalPeer, other: PeerId): boolean {
  return peer.ownBody()?.is_metered === true || peer.bodyOf(other)?.is_metered === true;
}

function meteredTraffic(peer: LocalPeer): Map<PeerId, PeerTraffic> {
  const { dataplane } = peer;
  const trafficByPeer = new Map<PeerId, PeerTraffic>();
  for (const [other, services] of Map.groupBy(dataplane.planned, ({ peer_id }) => peer_id as PeerId)) {
    if (!hasMeteredPath(peer, other)) continue;
    trafficByPeer.set(
      other,
      trafficOf(services.flatMap(({ service_id }) => dataplane.observationOf(service_id) ?? [])),
    );
  }
  return trafficByPeer;
}
