/** Finds out from the gateways' records which gateways of a failover have its key. */
import type { Failover } from "@arctic/client/schema";
import type { PeerId } from "@arctic/core";
import type { Failover as FailoverValue } from "@arctic/core/access";
import { announcedKeysOf } from "../../failover/gateway-keys.ts";
import { deviceServiceOf } from "../../network/device-files.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";

/** The listed gateways that do not serve devices with the failover's key, and why. */
export function gatewaysWithoutKey(peer: LocalPeer, { public_key, peer_ids }: FailoverValue): Failover["without_key"] {
  const without = peer_ids.filter((id) => !isMember(peer, id) || !servesWith(peer, id, public_key));
  return without.map((peer_id) => ({ peer_id, reason: whyWithoutKey(peer, peer_id) }));
}

function whyWithoutKey(peer: LocalPeer, id: PeerId): string {
  if (!isMember(peer, id))
    return `${id} is no longer a member: run arctic peers replace ${id}, or arctic devices failover --remove ${id}`;
  if (announcedKeysOf(peer.bodyOf(id)) === undefined) return cannotShare(peer, id);
  return `${peer.nameOf(id)} has not received the key yet: its agent and the agent of a gateway with the key must run`;
}

export function cannotShare(peer: LocalPeer, id: PeerId): string {
  return `${peer.nameOf(id) || id} cannot share a key for devices: it needs Arctic 0.5, and a running data plane with WireGuard and CAP_SYS_ADMIN`;
}

export function isMember(peer: LocalPeer, id: PeerId): boolean {
  return id === peer.identity.peerId || peer.node.peers.isMember(id);
}

export function servesWith(peer: LocalPeer, id: PeerId, publicKey: string): boolean {
  return deviceServiceOf(peer.bodyOf(id))?.public_key === publicKey;
}
