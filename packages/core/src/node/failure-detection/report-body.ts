/** Writes and reads the body of a connectivity record, whose entries name only a few of a hub's links. Pure. */
import * as LIMITS from "../../base/limits.ts";
import type { PeerId } from "../../identity/id.ts";
import { type ConnectivityBody, tagOf, tagsIn } from "../../kinds/connectivity.ts";

export type ReportEntry = ConnectivityBody["peers"][number];

/**
 * Returns a body with all entries if they fit. Otherwise a summary covers all members, and only the notable entries stay.
 * @param others the members except the record's owner. Undefined if the receivers need no summary.
 */
export function reportBodyOf(
  entries: readonly ReportEntry[],
  others: readonly PeerId[] | undefined,
  isNotable: (entry: ReportEntry) => boolean,
): ConnectivityBody {
  const peers = entries.slice(0, LIMITS.connectivityPeers);
  if (peers.length === entries.length || others === undefined) return { peers };
  const entryByPeer = new Map(entries.map((entry) => [entry.peer_id, entry]));
  const lost = others.filter((peer) => entryByPeer.get(peer)?.reachable === false);
  const unlinked = others.filter((peer) => !entryByPeer.has(peer));
  if (lost.length + unlinked.length > LIMITS.summaryPeers) return { peers };
  const hubsFirst = entries.filter(isNotable).sort((a, b) => Number(b.is_hub === true) - Number(a.is_hub === true));
  return {
    peers: hubsFirst.slice(0, LIMITS.entriesBesideSummary),
    summary: { lost: lost.map(tagOf).join(""), unlinked: unlinked.map(tagOf).join("") },
  };
}

/**
 * Returns the entries that a body has or implies.
 * @param others the members except the record's owner.
 * @param before the entries of the owner's last record. An implied entry keeps its count of confirmations.
 */
export function entriesIn(
  { peers, summary }: ConnectivityBody,
  others: () => readonly PeerId[],
  before: ReadonlyMap<PeerId, ReportEntry> | undefined,
): Map<PeerId, ReportEntry> {
  const entryByPeer = new Map(peers.map((entry) => [entry.peer_id, entry]));
  if (summary === undefined) return entryByPeer;
  const lost = tagsIn(summary.lost);
  const unlinked = tagsIn(summary.unlinked);
  for (const peer of others()) {
    if (entryByPeer.has(peer) || unlinked.has(tagOf(peer))) continue;
    const confirmed = before?.get(peer)?.confirmed ?? 0;
    entryByPeer.set(peer, { peer_id: peer, reachable: !lost.has(tagOf(peer)), confirmed });
  }
  return entryByPeer;
}
