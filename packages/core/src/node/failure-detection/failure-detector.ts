import * as LIMITS from "../../base/limits.ts";
import { rejectionOf } from "../../base/rejection.ts";
import type { Millis } from "../../base/time.ts";
import type { MessageOf } from "../../gossip/message.ts";
import type { PeerId } from "../../identity/id.ts";
import { DIGEST_GROUPS } from "../../registry/kind.ts";
import type { ActiveView } from "../connections/active-view.ts";
import type { LinkLifecycle } from "../connections/link-lifecycle.ts";
import type { RegistryHashes } from "../contract/view.ts";
import { type Link, PerLink } from "../state/link.ts";
import type { NodeState } from "../state/state.ts";
import type { ReachabilityReports } from "./reachability-reports.ts";

interface Ping {
  readonly nonce: string;
  readonly firstAt: Millis;
  lastAt: Millis;
  tries: number;
}

/** The health of the other side of a link. Instants are monotonic. */
interface Health {
  heardAt: Millis;
  rttMs: number | undefined;
  /** How long the last answer took: in the handshake, or since the last repetition of a ping. */
  answerMs: number;
  /** The ping that is not answered yet. */
  ping: Ping | undefined;
  /** When the other side last answered a ping, and when it last sent a ping. */
  answeredAt: Millis;
  pingedAt: Millis;
  /** This peer's hashes at its last ping. */
  askedWith: RegistryHashes | undefined;
}

/**
 * Pings linked peers. A few watched peers are pinged often (SWIM's probes), and the others only if nothing arrives from
 * them. A peer that another member suspects is pinged at once. Four unanswered pings close the link, but never delete
 * any data. A silent link makes this peer ping its other links, so that it soon notices if it is cut off.
 * If two peers watch each other, the pings of one peer serve both. A **quiet** link is pinged only after a long silence:
 * either it is metered, or the host watches its path.
 */
export class FailureDetector {
  readonly #state: NodeState;
  readonly #links: LinkLifecycle;
  readonly #activeView: ActiveView;
  readonly #reports: ReachabilityReports;
  #watchedByHost: ReadonlySet<PeerId> = new Set();
  readonly #health = new PerLink(
    (link): Health => ({
      heardAt: this.#state.now.monotonic,
      rttMs: undefined,
      answerMs: link.handshakeMs,
      ping: undefined,
      answeredAt: Number.NEGATIVE_INFINITY,
      pingedAt: Number.NEGATIVE_INFINITY,
      askedWith: undefined,
    }),
  );

  constructor(state: NodeState, links: LinkLifecycle, activeView: ActiveView, reports: ReachabilityReports) {
    this.#state = state;
    this.#links = links;
    this.#activeView = activeView;
    this.#reports = reports;
  }

  /** When the last message arrived, by the wall clock. */
  lastSeenAt(link: Link): Millis {
    return this.#state.wallTimeOf(this.#health.of(link).heardAt);
  }

  rttMsOf(link: Link): number | undefined {
    return this.#health.of(link).rttMs;
  }

  /** Begins to watch a new link. */
  linked(link: Link): void {
    this.#health.of(link);
    this.#checkWithin(link, LIMITS.pingEveryMs * this.#state.random());
  }

  /** Notes that a message has arrived on a link. */
  heard(link: Link): void {
    this.#health.of(link).heardAt = this.#state.now.monotonic;
  }

  /** Pings newly watched peers soon, without waiting for their old timers. */
  neighboursChanged(): void {
    for (const { peer } of this.#state.links.inUse()) this.watchIfDue(peer);
  }

  watchIfDue(peer: PeerId): void {
    const link = this.#state.links.to(peer);
    const everyMs = link && this.#pingEveryMs(link);
    if (link !== undefined && everyMs !== undefined && this.#health.of(link).ping === undefined)
      this.#checkWithin(link, everyMs * this.#state.random());
  }

  /** Asks for the hashes on quiet links soon. Otherwise the status would show a difference until the next rare ping. */
  recordsChanged(): void {
    for (const link of this.#state.links.inUse())
      if (this.#isQuiet(link) && this.#health.of(link).ping === undefined) this.#checkWithin(link, LIMITS.pingEveryMs);
  }

  /** Takes the peers whose paths the host watches. The other peers get their usual pings again at once. */
  pathsWatched(peers: readonly PeerId[]): void {
    const before = this.#watchedByHost;
    this.#watchedByHost = new Set(peers);
    for (const peer of before) if (!this.#watchedByHost.has(peer)) this.probe(peer);
  }

  /** Pings a linked peer now, because another member or the host suspects it. */
  probe(peer: PeerId): void {
    const link = this.#state.links.to(peer);
    if (link !== undefined && this.#health.of(link).ping === undefined) this.#ping(link);
  }

  handlePing(link: Link): void {
    this.#health.of(link).pingedAt = this.#state.now.monotonic;
  }

  handlePong(link: Link, { nonce }: MessageOf<"pong">): void {
    const health = this.#health.of(link);
    const { ping } = health;
    if (ping?.nonce !== nonce) return;
    const now = this.#state.now.monotonic;
    // Take the RTT from a repeated ping only if there is no measurement yet, because it is imprecise.
    if (ping.tries === 1 || health.rttMs === undefined) health.rttMs = now - ping.firstAt;
    // Measured from the last repetition, because earlier pings may be lost (Karn and Partridge, 1987).
    health.answerMs = now - ping.lastAt;
    health.ping = undefined;
    health.answeredAt = now;
    const usualMs = this.#pingEveryMs(link) ?? this.#silenceMs();
    this.#checkAfter(link, this.#isQuiet(link) ? LIMITS.pingEveryMs : usualMs);
  }

  #isQuiet(link: Link): boolean {
    return this.#watchedByHost.has(link.peer) || this.#state.isMeteredLink(link);
  }

  /**
   * Returns the ping interval, or `undefined` if this peer does not watch the other peer. If a member has lost contact
   * with the other peer, this peer watches in its place, because that member may be the only watcher. A leaf may
   * have no link to its assigned watcher at all, so both ends watch its links.
   */
  #pingEveryMs({ peer }: Link): number | undefined {
    const assigned = this.#activeView.neighbours.pingEveryMs.get(peer);
    if (assigned !== undefined) return assigned;
    const reports = this.#reports;
    const isWatched = reports.isLeaf(this.#state.self) || reports.isLeaf(peer) || reports.isMissed(peer);
    return isWatched ? LIMITS.backupPingEveryMs : undefined;
  }

  #checkAfter(link: Link, delayMs: number): void {
    this.#state.timers.set(`${link.id} ping`, delayMs, (lateMs) => this.#check(link, lateMs));
  }

  #checkWithin(link: Link, delayMs: number): void {
    this.#state.timers.setSooner(`${link.id} ping`, delayMs, (lateMs) => this.#check(link, lateMs));
  }

  /** Pings the peer, or ends its link if it is silent. */
  #check(link: Link, lateMs: number): void {
    const { heardAt, ping, rttMs } = this.#health.of(link);
    const waitMs = ping === undefined && rttMs !== undefined ? this.#nextPingAt(link) - this.#state.now.monotonic : 0;
    // If this node runs late, replies may still be queued. Do not close the link then.
    const isSilent = ping !== undefined && ping.tries >= LIMITS.pingTries && heardAt <= ping.lastAt;
    if (isSilent && lateMs <= LIMITS.pingTimeoutMs) this.#end(link);
    else if (waitMs > 0) this.#checkAfter(link, waitMs);
    else this.#ping(link);
  }

  /** Returns when the next ping is due on a link whose last ping was answered. Any past instant means now. */
  #nextPingAt(link: Link): Millis {
    const { self, registry, now } = this.#state;
    const { heardAt, pingedAt, answeredAt, askedWith, rttMs = 0 } = this.#health.of(link);
    const everyMs = this.#pingEveryMs(link);
    // The peer with the larger id yields. Otherwise both sides would ping at the same moment.
    const yields = self > link.peer;
    const isSame = (hashes: RegistryHashes | undefined): boolean =>
      DIGEST_GROUPS.every((group) => hashes?.[group] === registry.hashes[group]);
    const isMetered = this.#state.isMeteredLink(link);
    if (everyMs === undefined && !isMetered) return heardAt + this.#silenceMs();
    if (everyMs === undefined || this.#isQuiet(link)) {
      if (!isSame(link.heartbeat?.hashes) && !isSame(askedWith)) return now.monotonic;
      const meteredMs = everyMs === undefined ? LIMITS.meteredKeepaliveAfterMs : LIMITS.meteredPingAfterMs;
      return heardAt + (isMetered ? meteredMs : LIMITS.watchedPingAfterMs) + (yields ? LIMITS.pingEveryMs : 0);
    }
    // Do not yield while the hashes differ, because only a pong brings the other side's hashes.
    if (!yields || !isSame(link.heartbeat?.hashes)) return now.monotonic;
    return Math.min(pingedAt + everyMs + rttMs + LIMITS.yieldSlackMs, answeredAt + LIMITS.yieldedPingEveryMs);
  }

  #end(link: Link): void {
    const lastSeenAt = this.lastSeenAt(link);
    this.#links.end(link, rejectionOf("link_silent"));
    if (this.#state.isMember(link.peer)) this.#reports.fellSilent(link.peer, lastSeenAt);
    this.#probeOthers();
  }

  /**
   * Pings the remaining links, because this peer's own uplink may have failed. Metered links are pinged only if no
   * other link remains.
   */
  #probeOthers(): void {
    const links = this.#state.links.inUse();
    const unmetered = links.filter((link) => !this.#state.isMeteredLink(link));
    for (const { peer } of unmetered.length > 0 ? unmetered : links) this.probe(peer);
  }

  #ping(link: Link): void {
    const health = this.#health.of(link);
    const now = this.#state.now.monotonic;
    if (health.ping === undefined)
      health.ping = { nonce: this.#state.randomText(), firstAt: now, lastAt: now, tries: 1 };
    else Object.assign(health.ping, { lastAt: now, tries: health.ping.tries + 1 });
    this.#state.outbox.send(link.id, { type: "ping", nonce: health.ping.nonce });
    const isMetered = this.#state.isMeteredLink(link);
    if (this.#isQuiet(link)) health.askedWith = this.#state.registry.hashes;
    const mayBeAsleep = isMetered && now - health.heardAt >= LIMITS.meteredPingAfterMs;
    const leastMs = mayBeAsleep ? LIMITS.meteredPingTimeoutMs : LIMITS.pingTimeoutMs;
    // A slow peer gets more time.
    this.#checkAfter(link, Math.max(leastMs, 4 * Math.min(health.answerMs, LIMITS.slowestAnswerMs)));
  }

  /** After this long without a message a peer is pinged. Two heartbeats may be lost. */
  #silenceMs(): number {
    return 2.5 * this.#state.heartbeatEveryMs;
  }
}
