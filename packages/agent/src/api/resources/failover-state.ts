/** Finds out from the gateways' records which gateways of a failover have its key. */

import type { PeerId } from "@arctic/core";
import type { Failover } from "@arctic/core/access";
import { type Fault, fault } from "@arctic/core/faults";
import { announcedKeysOf } from "../../gateway/failover/gateway-keys.ts";
import { deviceServiceOf } from "../../gateway/network/device-files.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { gatewaysAhead } from "../../peer/partner-server.ts";

/** The listed gateways that do not serve devices with the failover's key, and why. */
export function gatewaysWithoutKey(peer: LocalPeer, failover: Failover): { peer_id: PeerId; fault: Fault }[] {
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

function whyWithoutKey(peer: LocalPeer, id: PeerId): Fault {
  if (!isMember(peer, id)) return fault("device_without_failover", { cause: "not_a_member", gateway: id });
  if (announcedKeysOf(peer.bodyOf(id)) === undefined) return cannotShare(peer, id);
  return fault("device_without_failover", { cause: "key_not_received", gateway: peer.nameOf(id) });
}

export function cannotShare(peer: LocalPeer, id: PeerId): Fault {
  return fault("device_without_failover", { cause: "cannot_share_key", gateway: peer.nameOf(id) || id });
}

export function isMember(peer: LocalPeer, id: PeerId): boolean {
  return id === peer.identity.peerId || peer.node.peers.isMember(id);
}

export function servesWith(peer: LocalPeer, id: PeerId, publicKey: string): boolean {
  return deviceServiceOf(peer.bodyOf(id))?.public_key === publicKey;
}
