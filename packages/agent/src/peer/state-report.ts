/** Reads what the members report about themselves. */

import { isDown, STATE_REPORT, type StateReport } from "@arctic/controlplane/agent";
import { isTombstone, type PeerId, type PeerView } from "@arctic/core";
import type { LocalPeer } from "./local-peer.ts";

const NEXT_REPORT_MS = 15_000;

/** When this peer last found a report's owner down. A newer report is another object. */
const ownerDownAtMsByReport = new WeakMap<StateReport, number>();

/** Returns a peer's latest state report. */
export function stateReportOfPeer({ node }: LocalPeer, id: PeerId): StateReport | undefined {
  const record = node.registry.get(STATE_REPORT, id, id);
  return record === undefined || isTombstone(record) ? undefined : (record.body as unknown as StateReport);
}

/** Notes that the owner of the latest report is down now. */
export function noteOwnerDown(peer: LocalPeer, id: PeerId): void {
  const report = stateReportOfPeer(peer, id);
  if (report !== undefined) ownerDownAtMsByReport.set(report, peer.clock.elapsedMs());
}

/**
 * Returns the faults in a peer's report. A peer that has just returned has measured its paths anew, so their faults
 * count only once its next report has had time to arrive.
 */
export function reportedFaults(peer: LocalPeer, view: PeerView): StateReport["faults"] {
  const report = stateReportOfPeer(peer, view.peerId);
  const downAtMs = report && ownerDownAtMsByReport.get(report);
  const isStale = downAtMs !== undefined && !isDown(view) && peer.clock.elapsedMs() - downAtMs < NEXT_REPORT_MS;
  return isStale ? report?.faults?.filter(({ facts }) => facts.peer_id === undefined) : report?.faults;
}
