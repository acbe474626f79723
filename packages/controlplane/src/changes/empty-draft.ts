import type { PeerId } from "@arctic/core";
import { parseCidr } from "@arctic/core/cidr";
import { gatewayReportOf } from "../records/gateway-record.ts";
import type { RecordView } from "../records/view.ts";
import type { Draft } from "../resources/draft.ts";

/** Returns the peer's present state, as a draft without edits. */
export function emptyDraft(peer: RecordView): Draft {
  const reportedLans = membersOf(peer)
    .flatMap((id) => gatewayReportOf(peer, id)?.lans ?? [])
    .flatMap((text) => parseCidr(text) ?? []);
  return { present: peer.policy, networks: [], devices: [], rules: [], servers: [], domains: [], reportedLans };
}

export function membersOf(peer: RecordView): PeerId[] {
  return [peer.identity.peerId, ...peer.otherMembers().map(({ peerId }) => peerId)].sort();
}
