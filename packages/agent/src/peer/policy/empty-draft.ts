import type { Draft } from "@arctic/controlplane";
import type { PeerId } from "@arctic/core";
import { parseCidr } from "@arctic/core/cidr";
import { gatewayReportOf } from "../gateway-record.ts";
import type { LocalPeer } from "../local-peer.ts";

/** Returns the peer's present state, as a draft without edits. */
export function emptyDraft(peer: LocalPeer): Draft {
  const reportedLans = membersOf(peer)
    .flatMap((id) => gatewayReportOf(peer, id)?.lans ?? [])
    .flatMap((text) => parseCidr(text) ?? []);
  return { present: peer.policy, networks: [], devices: [], rules: [], servers: [], domains: [], reportedLans };
}

export function membersOf(peer: LocalPeer): PeerId[] {
  return [peer.identity.peerId, ...peer.otherMembers().map(({ peerId }) => peerId)].sort();
}
