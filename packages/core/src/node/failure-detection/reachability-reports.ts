import * as LIMITS from "../../base/limits.ts";
import { type Rejection, rejectionOf } from "../../base/rejection.ts";
import { type Millis, rfc3339FromMs, SECOND_MS } from "../../base/time.ts";
import { hasShape } from "../../encoding/shape.ts";
import { isId, type PeerId } from "../../identity/id.ts";
import { type ConnectivityBody, connectivityShape } from "../../kinds/connectivity.ts";
import {
  checkRecordProof,
  checkRecordShape,
  checkSignedBytes,
  issueRecord,
  isTombstone,
  nextVersion,
  type SignedRecord,
} from "../../registry/record.ts";
import { isAhead } from "../../registry/retention.ts";
import type { LinkId } from "../contract/input.ts";
import { type Link, PerLink } from "../state/link.ts";
import type { SerializedRecord } from "../state/outbox.ts";
import type { NodeState } from "../state/state.ts";
import { entriesIn, type ReportEntry, reportBodyOf } from "./report-body.ts";
import { ReportRelay } from "./report-relay.ts";

const REPORT_TIMER = "report";
const NEVER = Number.NEGATIVE_INFINITY;

/** This peer's report about a neighbour. */
interface OwnReport {
  reachable: boolean;
  /** Whether the last link to the neighbour ended in silence, and no new link has opened. */
  isSilent: boolean;
  /** How often the neighbour answered while others suspected it. SWIM calls this the incarnation number. */
  confirmed: number;
  /** By the wall clock. */
  lastSeenAt: Millis;
  /** A change that was not reported yet: the neighbour is gone, it is back, or it answered while others suspected it. */
  change: "loss" | "return" | "answer" | undefined;
  /** When a change was last reported. Rate-limits the reports of losses. Monotonic. */
  reportedAt: Millis;
}

/** This peer's latest record. */
interface OwnRecord extends SerializedRecord {
  readonly version: number;
  readonly madeAt: Millis;
}

interface ReceivedReport {
  readonly version: number;
  readonly receivedAt: Millis;
  readonly body: ConnectivityBody;
  /** The entries about members. */
  readonly entryByPeer: ReadonlyMap<PeerId, ReportEntry>;
}

export interface ReachabilityEvents {
  /** Another member suspects a linked peer. */
  onSuspected(peer: PeerId): void;
  /** Another member reports that a peer answers. */
  onRefuted(peer: PeerId): void;
  /** A linked member has reported. It may have named other hubs, or become a leaf. */
  onReport(peer: PeerId): void;
  /** Enough members report that a peer is gone, or one member reports that the peer is back. */
  onChange(peer: PeerId, isDead: boolean, suspectedBy: number): void;
}

/**
 * Collects members' reports of which peers they reach, like SWIM's suspicion mechanism. A peer counts as dead if three
 * members suspect it and no member has reported an answer since. Fewer suffice after a while, because its other
 * neighbours may have failed with it. A direct link to the peer overrides all reports.
 * Reports are not stored, and never cause data to be deleted.
 *
 * A **leaf**, such as a branch behind NAT, learns about the other leaves only from its **hubs**. So a peer tells its linked
 * leaves about each change of its links.
 */
export class ReachabilityReports {
  readonly #state: NodeState;
  readonly #events: ReachabilityEvents;
  readonly #relay: ReportRelay;
  readonly #receivedByOwner = new Map<PeerId, ReceivedReport>();
  readonly #suspectorsByPeer = new Map<PeerId, Set<PeerId>>();
  /**
   * For each peer, the members whose latest report calls it reachable. Without this index, listing all peers would read
   * every report once for each peer.
   */
  readonly #reachersByPeer = new Map<string, Set<PeerId>>();
  readonly #ownByPeer = new Map<PeerId, OwnReport>();
  readonly #sentVersion = new PerLink((): { version?: number } => ({}));
  #own: OwnRecord | undefined;
  /** True if links have changed since this peer's record was issued. */
  #isOutdated = true;
  /** True if the next record must be sent even though no neighbour was lost or has returned. */
  #isAnnouncing = false;
  #isLeaf = false;
  /** True if this peer's latest record omits links that its leaves should learn about. */
  #isIncomplete = false;

  constructor(state: NodeState, events: ReachabilityEvents) {
    this.#state = state;
    this.#events = events;
    this.#relay = new ReportRelay(state, this);
    state.byPeer.push(this.#receivedByOwner, this.#suspectorsByPeer, this.#reachersByPeer, this.#ownByPeer);
  }

  /**
   * Returns how many members reach a peer, including this peer, and which members suspect it. A report is stale, and
   * does not count, if its owner is suspected or if this peer has no link on which a newer report could arrive.
   */
  about(peer: PeerId): {
    readonly reachedBy: number;
    readonly unreachedBy: readonly PeerId[];
    readonly isSilent: boolean;
    readonly isContradicted: boolean;
  } {
    const { links } = this.#state;
    let reachedBy = links.to(peer) === undefined ? 0 : 1;
    const reachers = links.isEmpty ? undefined : this.#reachersByPeer.get(peer);
    for (const owner of reachers ?? []) {
      const isCurrent = links.to(owner) !== undefined || !this.isSuspected(owner);
      if (isCurrent && this.#state.isMember(owner)) reachedBy += 1;
    }
    const suspectors = [...(this.#suspectorsByPeer.get(peer) ?? [])];
    const unreachedBy = suspectors.filter((suspector) => this.#state.isMember(suspector)).sort();
    const isReacher = (link: Link): boolean => reachers?.has(link.peer) === true;
    // The reports of a leaf's links are always current.
    const isContradicted =
      unreachedBy.length > 0 &&
      reachedBy > 0 &&
      (this.#isLeaf ? links.inUse().some(isReacher) : links.inUse().every(isReacher));
    return { reachedBy, unreachedBy, isContradicted, isSilent: this.#ownByPeer.get(peer)?.isSilent === true };
  }

  isSuspected(peer: PeerId): boolean {
    return this.#suspicionOf(peer) > 0;
  }

  reaches(owner: PeerId, peer: PeerId): boolean {
    return this.#reachersByPeer.get(peer)?.has(owner) === true;
  }

  /** True if a linked member reports a link to the peer. */
  isReachedByLink(peer: PeerId): boolean {
    return [...(this.#reachersByPeer.get(peer) ?? [])].some((owner) => this.#state.links.to(owner) !== undefined);
  }

  isLeaf(peer: PeerId): boolean {
    return peer === this.#state.self ? this.#isLeaf : this.#receivedByOwner.get(peer)?.body.is_leaf === true;
  }

  /** True if a member's latest report shows that it can spare a link. */
  isHub(peer: PeerId): boolean {
    const { body, entryByPeer } = this.#receivedByOwner.get(peer) ?? {};
    const linked = [...(entryByPeer?.values() ?? [])].filter(({ reachable }) => reachable);
    return body?.is_leaf !== true && linked.length > LIMITS.hubsPerLeaf;
  }

  /** The hubs among the linked members, and the hubs that those members name. */
  knownHubs(): PeerId[] {
    const hubs = this.#state.links.inUse().flatMap(({ peer }) => {
      const named = this.#receivedByOwner.get(peer)?.body.peers.filter(({ is_hub }) => is_hub) ?? [];
      return [...(this.isHub(peer) ? [peer] : []), ...named.map(({ peer_id }) => peer_id)];
    });
    return [...new Set(hubs)];
  }

  setLeaf(isLeaf: boolean): void {
    if (isLeaf === this.#isLeaf) return;
    this.#isLeaf = isLeaf;
    this.#announce();
  }

  /** Applies the entries about members that were unknown when a report arrived. */
  membersChanged(): void {
    for (const [owner, report] of this.#receivedByOwner)
      if (report.body.summary !== undefined || report.body.peers.length > report.entryByPeer.size)
        this.#apply(owner, report);
    this.#linksChanged();
  }

  /** True if a member's latest report calls the peer unreachable, even if another member has refuted that. */
  isMissed(peer: PeerId): boolean {
    for (const [owner, { entryByPeer }] of this.#receivedByOwner)
      if (entryByPeer.get(peer)?.reachable === false && this.#state.isMember(owner)) return true;
    return false;
  }

  /** Handles a connectivity record from a link. */
  receive(value: unknown, from: LinkId): Rejection | undefined {
    const shaped = checkRecordShape(value);
    if (!shaped.ok) return shaped.rejection;
    const record = shaped.value;
    const { owner } = record;
    if (!isId("peer", owner)) return rejectionOf("record_malformed", "the owner is not a peer");
    const refused = this.#checkReport(record, owner);
    if (refused !== undefined) return refused;
    // Rate-limit each owner. Two records may arrive together although they were sent apart, so the sender is not at fault.
    const { now, timers, links } = this.#state;
    const waitMs = (this.#receivedByOwner.get(owner)?.receivedAt ?? NEVER) + LIMITS.connectivityEveryMs - now.monotonic;
    const isDirect = links.get(from)?.peer === owner;
    if (waitMs > 0) {
      // A hub sends each record to a leaf only once.
      if (isDirect) timers.set(`${from} report`, waitMs, () => this.receive(value, from));
      return rejectionOf("record_superseded", "too soon after the last one");
    }
    const bytes = checkSignedBytes(record);
    const proof = bytes.ok ? checkRecordProof(this.#state.crypto, record, bytes.value) : bytes;
    if (!proof.ok) return proof.rejection;
    // Ignore an unknown body without blaming the sender: a newer version may understand it.
    if (isTombstone(record) || !hasShape(connectivityShape, record.body)) return undefined;
    const wasLeaf = this.isLeaf(owner);
    const wasHub = this.isHub(owner);
    const isNew = this.#apply(owner, { version: record.version, receivedAt: now.monotonic, body: record.body });
    if (isNew) this.#relay.add(owner, { text: JSON.stringify(record), from });
    if (links.to(owner) === undefined) return undefined;
    if (wasLeaf !== this.isLeaf(owner) || wasHub !== this.isHub(owner)) this.#tellLeaves();
    this.#events.onReport(owner);
    return undefined;
  }

  /** Makes a report its owner's latest. Returns true if the report should be forwarded. */
  #apply(owner: PeerId, report: Omit<ReceivedReport, "entryByPeer">): boolean {
    const before = this.#receivedByOwner.get(owner)?.entryByPeer;
    const entryByPeer = entriesIn(report.body, () => this.#membersBut(owner), before);
    for (const peer of entryByPeer.keys()) if (!this.#state.isMember(peer)) entryByPeer.delete(peer);
    this.#receivedByOwner.set(owner, { ...report, entryByPeer });
    for (const peer of before?.keys() ?? []) {
      if (entryByPeer.get(peer)?.reachable === true) continue;
      const reachers = this.#reachersByPeer.get(peer);
      if (reachers?.delete(owner) === true && reachers.size === 0) this.#reachersByPeer.delete(peer);
    }
    for (const [peer, { reachable }] of entryByPeer)
      if (reachable) this.#reachersByPeer.set(peer, (this.#reachersByPeer.get(peer) ?? new Set()).add(owner));
    let isNew = false;
    for (const [peer, entry] of entryByPeer) isNew = this.#handleEntry(peer, owner, entry, before?.get(peer)) || isNew;
    return isNew;
  }

  /** Reports a neighbour as gone because its link is silent. */
  fellSilent(peer: PeerId, lastSeenAt: Millis): void {
    this.#ownReportOf(peer).isSilent = this.#state.links.to(peer) === undefined;
    this.lost(peer, lastSeenAt);
  }

  /** Reports a neighbour as gone: its link is silent, or a dial failed. `lastSeenAt` is a wall-clock time. */
  lost(peer: PeerId, lastSeenAt: Millis): void {
    const report = this.#ownReportOf(peer);
    if (!report.reachable) return;
    Object.assign(report, { reachable: false, lastSeenAt, change: "loss" });
    this.#suspect(peer, this.#state.self);
    this.#publishSoon(report.reportedAt + LIMITS.lossReportedEveryMs - this.#state.now.monotonic);
  }

  /** Stops reporting a peer as gone, because this peer cannot tell. */
  withdraw(peer: PeerId): void {
    if (this.#ownByPeer.get(peer)?.reachable !== false) return;
    this.#ownByPeer.delete(peer);
    this.#isOutdated = true;
    this.#suspectorsByPeer.get(peer)?.delete(this.#state.self);
    this.#updateVerdict(peer);
  }

  /** Reports a neighbour as reachable: a link is live, or it answered while others suspected it. */
  reached(peer: PeerId): void {
    this.#linksChanged();
    const report = this.#ownReportOf(peer);
    const isReturn = !report.reachable || report.change === "return";
    const change = isReturn ? "return" : this.isSuspected(peer) ? "answer" : report.change;
    const isNew = change !== report.change;
    Object.assign(report, { reachable: true, isSilent: false, lastSeenAt: this.#state.now.wall, change });
    this.#refute(peer);
    if (!isNew) return;
    report.confirmed += 1;
    this.#publishSoon(0);
  }

  /** The peers to which the other side of a link has links, if this node follows that. */
  neighboursOf(_link: Link): ReadonlySet<string> | undefined {
    return undefined;
  }

  /** Handles the end of a link to a peer. Other members' reports may now make the peer count as dead. */
  unlinked(peer: PeerId): void {
    this.#linksChanged();
    this.#updateVerdict(peer);
  }

  /** This peer's own record for a heartbeat, unless it was sent on the link before. */
  forHeartbeat(link: Link): SerializedRecord[] {
    const sent = this.#sentVersion.of(link);
    // A guest's link begins to count with its first heartbeat.
    if (sent.version === undefined) this.#isOutdated = true;
    const isOld = this.#own === undefined || this.#state.now.monotonic >= this.#own.madeAt + 5 * SECOND_MS;
    // Issue no record while changes wait for `#publish`. The record would consume them, and only this link would
    // receive them.
    if (isOld && this.#isOutdated && !this.#state.timers.has(REPORT_TIMER)) this.issue();
    if (this.#own === undefined || sent.version === this.#own.version) return [];
    sent.version = this.#own.version;
    return [this.#own];
  }

  #checkReport(record: SignedRecord, owner: PeerId): Rejection | undefined {
    const { customerId, self } = this.#state;
    if (record.customer_id !== customerId) return rejectionOf("record_foreign", record.customer_id);
    if (record.id !== owner) return rejectionOf("record_malformed", "not the owner's peer id");
    if (isTombstone(record)) return rejectionOf("record_not_deletable", record.kind);
    if (owner === self) return rejectionOf("record_held");
    const held = this.#receivedByOwner.get(owner);
    const at = this.#state.time.forWrites;
    // A report that was accepted while the clocks were ahead does not hold back later reports.
    if (held !== undefined && held.version >= record.version && !isAhead(held, at))
      return rejectionOf("record_superseded");
    if (isAhead(record, at)) return rejectionOf("record_ahead");
    const standing = this.#state.standingOf(owner);
    if (standing === undefined) return rejectionOf("record_owner_unknown", owner);
    return standing === "member" ? undefined : rejectionOf("record_owner_ended", owner);
  }

  /** Handles a member's report about one peer. Returns true if the report should be forwarded. */
  #handleEntry(peer: PeerId, owner: PeerId, entry: ReportEntry, before: ReportEntry | undefined): boolean {
    const suspicion = this.#suspicionOf(peer);
    if (!entry.reachable) {
      if (before?.reachable === false) return false;
      this.#suspect(peer, owner);
      return suspicion < LIMITS.suspicionThreshold;
    }
    const isBack = before?.reachable === false || (entry.confirmed ?? 0) > (before?.confirmed ?? 0);
    if (!isBack) return false;
    const isNew = suspicion > 0 || this.#state.book.get(peer)?.reachability === "unreachable";
    this.#refute(peer);
    this.#events.onRefuted(peer);
    // Another member reported the answer, so this peer does not have to.
    const own = this.#ownByPeer.get(peer);
    if (own?.change === "answer") Object.assign(own, { change: undefined, confirmed: own.confirmed - 1 });
    return isNew;
  }

  #suspicionOf(peer: PeerId): number {
    return this.#suspectorsByPeer.get(peer)?.size ?? 0;
  }

  #suspect(peer: PeerId, by: PeerId): void {
    const { self, links } = this.#state;
    if (peer === self) return;
    this.#suspectorsByPeer.set(peer, (this.#suspectorsByPeer.get(peer) ?? new Set()).add(by));
    if (by !== self && links.to(peer) !== undefined) this.#events.onSuspected(peer);
    this.#updateVerdict(peer);
  }

  #refute(peer: PeerId): void {
    if (this.#suspectorsByPeer.delete(peer)) this.#updateVerdict(peer);
  }

  /** Lets a suspicion stand without support, if a link has been open for long enough to bring a refutation. */
  #suspicionLasted(peer: PeerId): void {
    const { links, now } = this.#state;
    const hasListened = links.inUse().some(({ openedAt }) => now.monotonic >= openedAt + LIMITS.refutedWithinMs);
    if (this.#state.isMember(peer)) this.#updateVerdict(peer, hasListened);
  }

  /** Decides whether a peer is dead. */
  #updateVerdict(peer: PeerId, isUnrefuted = this.#state.deadPeers.has(peer)): void {
    const { deadPeers, links, timers } = this.#state;
    const suspicion = this.#suspicionOf(peer);
    const enough = Math.min(LIMITS.suspicionThreshold, Math.max(1, this.#state.members().length - 1));
    const isSuspect = suspicion > 0 && links.to(peer) === undefined;
    const isDead = isSuspect && (suspicion >= enough || (isUnrefuted && this.about(peer).reachedBy === 0));
    const timer = `suspect ${peer}`;
    if (!isSuspect || isDead) timers.cancel(timer);
    else timers.setSooner(timer, LIMITS.refutedWithinMs, () => this.#suspicionLasted(peer));
    if (isDead === deadPeers.has(peer)) return;
    if (isDead) deadPeers.add(peer);
    else deadPeers.delete(peer);
    this.#events.onChange(peer, isDead, suspicion);
  }

  #membersBut(owner: PeerId): PeerId[] {
    return this.#state.members().filter((peer) => peer !== owner);
  }

  #linkedLeaves(): Link[] {
    return this.#state.links.inUse().filter(({ peer }) => this.isLeaf(peer) && this.#state.isMember(peer));
  }

  #linksChanged(): void {
    this.#isOutdated = true;
    this.#tellLeaves();
  }

  #tellLeaves(): void {
    if (!this.#isAnnouncing && this.#linkedLeaves().length > 0) this.#announce();
  }

  #announce(): void {
    this.#isAnnouncing = true;
    this.#publishSoon(0);
  }

  /** Reports the changes after a delay, unless enough others report them first. */
  #publishSoon(delayMs: number): void {
    const { now, timers } = this.#state;
    // Keep twice the minimum interval. Link delays vary, and receivers drop a record that arrives too soon after its
    // owner's previous record.
    const sinceLastMs = now.monotonic - (this.#own?.madeAt ?? NEVER);
    const sendingMs = (this.#linkedLeaves().length * (this.#own?.text.length ?? 0)) / LIMITS.leafReportBytesPerMs;
    const leastMs = Math.max(0, delayMs, Math.max(2 * LIMITS.connectivityEveryMs, sendingMs) - sinceLastMs);
    timers.setSooner(REPORT_TIMER, leastMs + this.#state.random() * LIMITS.reportSpreadMs, () => this.#publish());
  }

  #publish(): void {
    for (const [peer, report] of this.#ownByPeer)
      if (report.change === "loss" && this.#suspicionOf(peer) > LIMITS.suspicionThreshold) report.change = undefined;
    if (!this.#isAnnouncing && ![...this.#ownByPeer.values()].some(({ change }) => change !== undefined)) return;
    this.#isAnnouncing = false;
    this.issue();
    const own = this.#own;
    if (own === undefined) return;
    this.#relay.add(this.#state.self, { text: own.text, from: undefined });
    for (const link of this.#linkedLeaves()) {
      this.#sentVersion.of(link).version = own.version;
      this.#state.outbox.sendRecords(link.id, [own]);
    }
  }

  /** Creates this peer's current record. */
  protected issue(): void {
    const { crypto, identity, self, customerId, now } = this.#state;
    if (!this.#state.isMember(self)) return;
    const peers = this.#state.links.inUse().map(({ peer }) => peer);
    const hasLeaves = this.#linkedLeaves().length > 0;
    const hubs = (hasLeaves ? peers : []).filter((peer) => this.isHub(peer)).sort();
    const named = new Set(hubs.slice(0, LIMITS.hubsPerLeaf));
    const linked = peers.map((peer) => ({ peer_id: peer, reachable: true, ...(named.has(peer) && { is_hub: true }) }));
    const lost = [...this.#ownByPeer]
      .filter(([peer, { reachable }]) => !reachable && this.#state.isMember(peer))
      .map(([peer, report]) => ({
        peer_id: peer,
        reachable: false,
        last_seen_at: rfc3339FromMs(report.lastSeenAt),
      }));
    const entries = [...linked, ...lost].map((entry): ReportEntry => {
      const { confirmed = 0 } = this.#ownByPeer.get(entry.peer_id) ?? {};
      return confirmed === 0 ? entry : { ...entry, confirmed };
    });
    const isNotable = ({ peer_id }: ReportEntry): boolean =>
      named.has(peer_id) || this.#ownByPeer.get(peer_id)?.change !== undefined;
    const reported = reportBodyOf(entries, hasLeaves ? this.#membersBut(self) : undefined, isNotable);
    const isIncomplete = hasLeaves && reported.summary === undefined && reported.peers.length < entries.length;
    if (isIncomplete && !this.#isIncomplete)
      this.#state.outbox.notify({ type: "too_many_absent", most: LIMITS.summaryPeers });
    this.#isIncomplete = isIncomplete;
    const body = { ...reported, ...(this.#isLeaf && { is_leaf: true }) };
    for (const report of this.#ownByPeer.values()) {
      if (report.change !== undefined) report.reportedAt = now.monotonic;
      report.change = undefined;
    }
    const version = nextVersion(this.#own?.version, this.#state.time.forWrites, LIMITS.versionAheadMs);
    const head = { kind: "connectivity", id: self, version, customerId };
    const text = JSON.stringify(issueRecord(crypto, identity, head, { body }));
    this.#own = { version, text, madeAt: now.monotonic };
    this.#isOutdated = false;
  }

  #ownReportOf(peer: PeerId): OwnReport {
    const report = this.#ownByPeer.get(peer) ?? {
      reachable: true,
      isSilent: false,
      confirmed: 0,
      lastSeenAt: NEVER,
      change: undefined,
      reportedAt: NEVER,
    };
    this.#ownByPeer.set(peer, report);
    return report;
  }
}
