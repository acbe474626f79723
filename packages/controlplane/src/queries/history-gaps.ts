/**
 * Checks that a peer's history covers the configuration that a rollback returns to. If not, finds a peer whose history
 * does.
 */

import { differencesOf } from "@arctic/client/portable";
import type { Change, History, Peer } from "@arctic/client/schema";
import { isAgent } from "../resources/configuration.ts";

/** Reads the latest page of another peer's history. Resolves to `undefined` if that peer does not answer. */
export type HistoryReader = (peer: Peer) => Promise<History | undefined>;

/** A rollback returns to the configuration from just before `at`. */
export interface RollbackPoint {
  readonly at: string;
  /** True if the operator asked for the latest change. A later gap may hide that change. */
  readonly isLatest?: boolean;
}

const PEERS_ASKED_AT_ONCE = 8;

/**
 * Returns why a history lacks the configuration at a point, or `undefined` if it has it. A gap entirely after the point
 * does no harm, because the history has the net result of the missed changes.
 */
export function gapAt({ since, gaps = [] }: History, { at, isLatest = false }: RollbackPoint): string | undefined {
  const time = Date.parse(at);
  if (time < Date.parse(since)) return `it lacks changes from before ${since}`;
  const gap = gaps.find(
    ({ from, until }) =>
      (until === undefined || time <= Date.parse(until)) && (isLatest || from === undefined || time > Date.parse(from)),
  );
  if (gap === undefined) return undefined;
  if (gap.until === undefined) return "this peer cannot write it at the moment";
  return `it lacks changes from ${gap.from === undefined ? "before" : `between ${gap.from} and`} ${gap.until}`;
}

/**
 * Like {@link gapAt}, for the answering peer, but also consults other peers. Gossip carries only the latest version of
 * a service or of a peer's settings, so only the owner's history shows whether a version was missed.
 * @param undone the changes to undo, newest first
 */
export async function findGap(
  history: History,
  point: RollbackPoint,
  undone: readonly Change[],
  peers: readonly Peer[],
  read: HistoryReader,
): Promise<{ readonly reason: string; readonly remedy: string } | undefined> {
  const reason = gapAt(history, point);
  if (reason !== undefined) return { reason, remedy: await adviceFor(peers, read, (other) => !gapAt(other, point)) };
  const oldestBySubject = new Map(undone.map((change) => [`${change.type} ${change.subject_id}`, change]));
  const byOwner = Map.groupBy(oldestBySubject.values(), ownerOf);
  const knowsMore = (other: History, { id }: Peer) =>
    (byOwner.get(id) ?? []).some((change) => hasOtherStart(change, other, point));
  const owners = peers.filter(({ id }) => byOwner.has(id));
  const owner = await findPeer(owners, read, knowsMore);
  return owner && { reason: `it lacks changes that were made on ${owner.name}`, remedy: referralTo(owner) };
}

/** Returns a sentence that names a peer whose history passes `isComplete`, or says that there is no such peer. */
export async function adviceFor(
  peers: readonly Peer[],
  read: HistoryReader,
  isComplete: (history: History) => boolean,
): Promise<string> {
  const peer = await findPeer(peers, read, isComplete);
  return peer === undefined ? "No other peer that answers has a complete history of that time." : referralTo(peer);
}

function referralTo({ name, id }: Peer): string {
  const word = /^\w[\w.-]*$/.test(name) ? name : id;
  return `${name} has a complete history of that time: run arctic history and arctic rollback with --peer ${word}`;
}

async function findPeer(
  peers: readonly Peer[],
  read: HistoryReader,
  isWanted: (history: History, peer: Peer) => boolean,
): Promise<Peer | undefined> {
  const others = peers.filter((peer) => !peer.is_local && isAgent(peer) && !peer.is_down && !peer.is_agent_down);
  while (others.length > 0) {
    const asked = others.splice(0, PEERS_ASKED_AT_ONCE);
    const answers = await Promise.all(asked.map(async (peer) => ({ peer, history: await read(peer) })));
    const found = answers.find(({ peer, history }) => history !== undefined && isWanted(history, peer));
    if (found !== undefined) return found.peer;
  }
  return undefined;
}

function ownerOf({ type, subject_id, action, before, after }: Change): unknown {
  if (type === "service") return (before ?? after)?.source_peer_id;
  return type === "peer" && action === "changed" ? subject_id : undefined;
}

/** Whether the owner's history has settings at the rollback point that differ from `change.before`. */
function hasOtherStart(change: Change, owners: History, point: RollbackPoint): boolean {
  const isUndone = ({ id, at }: Change) => id === change.id || Date.parse(at) >= Date.parse(point.at);
  const isCutOff = owners.next_cursor !== undefined && owners.changes.every(isUndone);
  const oldest = owners.changes.findLast(
    (other) => other.type === change.type && other.subject_id === change.subject_id && isUndone(other),
  );
  if (oldest === undefined || isCutOff || gapAt(owners, point) !== undefined) return false;
  // Ignore addresses: a peer updates its own, and no history records that.
  return differencesOf({ ...oldest.before, addresses: [] }, { ...change.before, addresses: [] }, String).length > 0;
}
