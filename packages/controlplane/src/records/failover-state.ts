/** Finds out from the gateways' records which gateways of a failover have its key. */

import type { PeerId } from "@arctic/core";
import type { Failover } from "@arctic/core/access";
import { type Fault, fault } from "@arctic/core/faults";
import { announcedKeysOf, deviceServiceOf } from "./device-service.ts";
import type { RecordView } from "./view.ts";

/** Returns the gateways of the failover that announce later settings than this version. */
export function gatewaysAhead(peer: RecordView, { public_key, peer_ids }: Failover, version = 0): PeerId[] {
  return peer_ids.filter((id) => {
    const body = peer.bodyOf(id);
    return deviceServiceOf(body)?.public_key === public_key && (announcedKeysOf(body)?.imported ?? 0) > version;
  });
}

/** The listed gateways that do not serve devices with the failover's key, and why. */
export function gatewaysWithoutKey(peer: RecordView, failover: Failover): { peer_id: PeerId; fault: Fault }[] {
  const { public_key, peer_ids } = failover;
  const isBehind = (id: PeerId) => gatewaysAhead(peer, failover, announcedKeysOf(peer.bodyOf(id))?.imported).length > 0;
  const without = peer_ids.filter((id) => !isMember(peer, id) || !servesWith(peer, id, public_key));
  return peer_ids.flatMap((peer_id) => {
    if (without.includes(peer_id)) return { peer_id, fault: whyWithoutKey(peer, peer_id) };
    if (!isBehind(peer_id)) return [];
    return {
      peer_id,
      fault: fault("device_without_failover", { cause: "import_not_received", gateway: peer.nameOf(peer_id) }),
    };
  });
}

function whyWithoutKey(peer: RecordView, id: PeerId): Fault {
  if (!isMember(peer, id)) return fault("device_without_failover", { cause: "not_a_member", gateway: id });
  if (announcedKeysOf(peer.bodyOf(id)) === undefined) return cannotShare(peer, id);
  return fault("device_without_failover", { cause: "key_not_received", gateway: peer.nameOf(id) });
}

export function cannotShare(peer: RecordView, id: PeerId): Fault {
  return fault("device_without_failover", { cause: "cannot_share_key", gateway: peer.nameOf(id) || id });
}

export function isMember(peer: RecordView, id: PeerId): boolean {
  return id === peer.identity.peerId || peer.node.peers.isMember(id);
}

export function servesWith(peer: RecordView, id: PeerId, publicKey: string): boolean {
  return deviceServiceOf(peer.bodyOf(id))?.public_key === publicKey;
}
