import { type PathProfile, profileOf } from "../../base/path-profiles.ts";
import type { Clock } from "../flows/clock.ts";
import type { Flow } from "../flows/flow.ts";
import { MAX_CHANNELS, type PeerLink, type Receiver, roleOf } from "../flows/lane.ts";
import type { MemoryBudget } from "../flows/memory-budget.ts";
import { Session } from "../flows/session.ts";
import * as TIMERS from "../flows/timers.ts";
import type { OpenRequest } from "../frames/frame.ts";
import { type HandOver, LostConnections } from "./lost-connections.ts";
import type { AuthenticatedSocket } from "./network.ts";
import { decodePreface, encodeReply, PREFACE_BYTES, type Preface, RELAY_WORKER } from "./preface.ts";

/**
 * The links on which other hosts open flows, and their sessions. Hosts that are not in the plan are disconnected before
 * any of their data is read.
 */

export interface ServedLinksOptions {
  readonly clock: Clock;
  /**
   * The number of this worker. Together with `workers`, it decides which workers of other hosts this worker serves; see
   * {@link Preface}.
   */
  readonly worker: number;
  readonly workers: number;
  readonly memory: MemoryBudget;
  /** Whether workers of a former data plane of this host still serve their sessions on this port. */
  hasFormerWorkers(): boolean;
  /** Called when a link closes that the peer has kept in reserve. */
  onReserveLost?(fingerprint: string): void;
  /** Whether a peer in the plan has this certificate. */
  isKnown(fingerprint: string): boolean;
  profileFor?(fingerprint: string): PathProfile;
  /** @param fingerprint the certificate fingerprint of the peer that opened the flow. */
  onOpen(flow: Flow, fingerprint: string): void;
  /** A peer has lost a connection that it had opened in an earlier session. */
  onAbort?(request: OpenRequest, fingerprint: string): void;
  /** A peer's worker has opened a session. The other workers of this host must call {@link ServedLinks.endOrphans}. */
  onSession?(fingerprint: string, worker: number): void;
  readonly handOver?: HandOver;
  /** A peer has dialled a reverse link: this host may use it as if it had dialled the peer. */
  onReverse(connection: AuthenticatedSocket): void;
  /** A link that a peer used has ended. */
  onLost(fingerprint: string): void;
  /** The services of this peer whose networks this host cannot reach. */
  lostServiceIds?(fingerprint: string): readonly string[];
}

/** One link for each worker and channel of a peer. No peer should have more than 64 workers. */
const MAX_LINKS_PER_PEER = 64 * MAX_CHANNELS;

const ORPHANED = "the peer's worker has left it";

const isWithRelay = (sessionKey: string): boolean => Number(sessionKey.split(" ")[1]) === RELAY_WORKER;

/** `complete`: the peer has sessions, and each has direct links for small requests and for bulk data. */
export type ServedState = "complete" | "relayed" | "incomplete";

export class ServedLinks {
  readonly #options: ServedLinksOptions;
  readonly #links = new Set<PeerLink>();
  /** The links that peers have dialled directly: neither reverse nor relayed. */
  readonly #directLinks = new WeakSet<PeerLink>();
  readonly #sessionByLink = new WeakMap<PeerLink, Session>();
  /** The links for bulk data. */
  readonly #bulkLinks = new WeakSet<PeerLink>();
  /** The sessions by owner (the peer's fingerprint and the number of its worker) and session id. */
  readonly #sessionsByKey = new Map<string, Session>();
  /** Until when each peer needs no reverse links, by fingerprint. */
  readonly #restsUntil = new Map<string, number>();
  readonly #lost = new LostConnections();
  #isRetired = false;

  constructor(options: ServedLinksOptions) {
    this.#options = options;
  }

  get links(): ReadonlySet<PeerLink> {
    return this.#links;
  }

  /** The links that belong to a session. The other links are offers that the peer has not used. */
  get linksInUse(): PeerLink[] {
    return [...this.#links].filter((link) => this.#sessionByLink.has(link));
  }

  /** The certificates of the peers that have dialled a link directly. */
  get directDiallers(): Set<string> {
    return new Set([...this.#links].flatMap((link) => (this.#directLinks.has(link) && link.fingerprint) || []));
  }

  /** Whether a peer can still open a client's flow here. */
  get isServing(): boolean {
    return [...this.#sessionsByKey].some(([key, { hasLink }]) => hasLink && !isWithRelay(key));
  }

  /** Closes the sessions and links of peers that have left the plan. */
  dropRemovedPeers(): void {
    const isKnown = (fingerprint = "") => this.#options.isKnown(fingerprint);
    for (const [key, session] of [...this.#sessionsByKey])
      if (!isKnown(key.split(" ")[0])) session.close("its peer left the plan");
    for (const link of [...this.#links]) if (!isKnown(link.fingerprint)) link.close("its peer left the plan");
    this.#lost.keepOnly(isKnown);
  }

  /**
   * Asks all peers for new sessions, which the other workers on this port serve. Serves the open sessions until they
   * end.
   */
  retire(): void {
    this.#isRetired = true;
    for (const session of this.#sessionsByKey.values()) session.mux.goAway();
    this.#handOver();
  }

  /** Reports lost connections to the peer, now or in its next session. */
  addLost(fingerprint: string, requests: readonly OpenRequest[]): void {
    this.#lost.add(fingerprint, requests);
    if (this.#isRetired) this.#handOver();
    else this.#reportLost(fingerprint);
  }

  #handOver(): void {
    for (const [fingerprint, requests] of this.#lost.takeAll()) this.#options.handOver?.(fingerprint, requests);
  }

  close(reason: string): void {
    for (const session of [...this.#sessionsByKey.values()]) session.close(reason);
    for (const link of [...this.#links]) link.close(reason);
  }

  /** Handles a connection that another host has dialled. */
  accept(connection: AuthenticatedSocket): void {
    const { fingerprint, kind } = connection;
    if (!this.#options.isKnown(fingerprint) || this.#countOf(fingerprint) >= MAX_LINKS_PER_PEER) connection.close();
    else if (kind !== "link") this.#options.onReverse(connection);
    else {
      const link = this.serve(connection);
      if (!link.isRelayed) this.#directLinks.add(link);
    }
  }

  /** Whether the peer has any link here. */
  isLinkedTo(fingerprint: string): boolean {
    return [...this.#links].some((link) => link.fingerprint === fingerprint);
  }

  /** Whether the peer has open flows here, even if their links are lost. */
  hasFlowsOf(fingerprint: string): boolean {
    return [...this.#sessionsByKey].some(([key, { mux }]) => key.startsWith(`${fingerprint} `) && mux.needsLink);
  }

  stateOf(fingerprint: string): ServedState {
    const links = [...this.#links].filter((link) => link.fingerprint === fingerprint && this.#sessionByLink.has(link));
    if (links.some(({ isRelayed }) => isRelayed)) return "relayed";
    const isComplete = ([key, session]: [string, Session]): boolean =>
      !key.startsWith(`${fingerprint} `) ||
      (session.isUp && links.some((link) => this.#sessionByLink.get(link) === session && this.#bulkLinks.has(link)));
    return links.length > 0 && [...this.#sessionsByKey].every(isComplete) ? "complete" : "incomplete";
  }

  /** Whether the peer has a link that it dialled directly, or will dial a link when needed. */
  isDialledBy(fingerprint: string): boolean {
    if (this.#dialsOnDemand(fingerprint)) return true;
    return [...this.#links].some((link) => link.fingerprint === fingerprint && this.#directLinks.has(link));
  }

  /** Whether the peer could use the uplink with these addresses, and has no bulk link on that uplink. */
  lacksLine(fingerprint: string, addresses: readonly string[]): boolean {
    const links = [...this.#links].filter((link) => link.fingerprint === fingerprint);
    const isOnLine = (link: PeerLink) => this.#bulkLinks.has(link) && addresses.includes(link.localAddress ?? "");
    return !this.#dialsOnDemand(fingerprint) && !links.some(isOnLine);
  }

  #dialsOnDemand(fingerprint: string): boolean {
    return (this.#restsUntil.get(fingerprint) ?? 0) > this.#options.clock.nowMs();
  }

  /** Closes the links on an uplink that is no longer used. */
  closeLine(addresses: readonly string[]): void {
    for (const link of [...this.#links])
      if (addresses.includes(link.localAddress ?? "")) link.close("its uplink is no longer used");
  }

  /**
   * Serves an authenticated connection, even if this host dialled it. Calls `used` when the peer's preface has arrived.
   */
  serve(connection: AuthenticatedSocket, used: (preface: Preface) => void = () => {}): PeerLink {
    let isUsed = false;
    const isReserveAt = this.#options.clock.nowMs() + TIMERS.reverseReserveMs;
    const link: PeerLink = connection.open({
      prefaceBytes: PREFACE_BYTES,
      onPreface: (bytes) => {
        isUsed = true;
        const preface = decodePreface(bytes);
        used(preface);
        return this.#answerPreface(preface, link);
      },
      onClosed: () => {
        this.#links.delete(link);
        for (const session of this.#sessionsByKey.values()) session.lose(link);
        if (isUsed) this.#options.onLost(link.fingerprint);
        else if (this.#options.clock.nowMs() >= isReserveAt) this.#options.onReserveLost?.(link.fingerprint);
      },
    });
    this.#links.add(link);
    return link;
  }

  /** @throws ProtocolError */
  #answerPreface(preface: Preface, link: PeerLink): Receiver {
    const session = this.#sessionOf(preface, link.fingerprint);
    if (session === "elsewhere" || session === "lost") {
      link.write(encodeReply({ type: session }));
      link.end();
      return () => {};
    }
    this.#sessionByLink.set(link, session);
    if (roleOf(preface.channel) === "bulk") this.#bulkLinks.add(link);
    link.write(encodeReply({ type: "joined", received: session.leave(preface.channel) }));
    const receive = session.join(preface.channel, link, preface.received);
    this.#reportLost(link.fingerprint);
    return receive;
  }

  /**
   * Reports lost connections to the peer. Skips sessions with a relay, which lead to a part of the peer that has no
   * clients.
   */
  #reportLost(fingerprint: string): void {
    if (!this.#lost.has(fingerprint)) return;
    // The newest session comes first, because the link of an older session may be dead since the peer's reboot.
    for (const [key, session] of [...this.#sessionsByKey].reverse())
      if (key.startsWith(`${fingerprint} `) && !isWithRelay(key) && session.isUp)
        this.#lost.report(fingerprint, session.mux);
  }

  /**
   * Finds or creates a session, or returns why this worker has none. Sessions are keyed by the authenticated
   * certificate, so a peer cannot reach another peer's sessions.
   */
  #sessionOf({ sessionId, worker, isResumed }: Preface, fingerprint: string): Session | "elsewhere" | "lost" {
    const key = `${fingerprint} ${worker} ${sessionId}`;
    const found = this.#sessionsByKey.get(key);
    if (found !== undefined) return found;
    const { worker: own, workers } = this.#options;
    if (worker % workers !== own || this.#isRetired) return "elsewhere";
    if (isResumed) return this.#options.hasFormerWorkers() ? "elsewhere" : "lost";
    this.endOrphans(fingerprint, worker);
    this.#options.onSession?.(fingerprint, worker);
    // A peer that has closed an idle session before will do so again.
    const isKept = !this.#restsUntil.delete(fingerprint);
    const session: Session = new Session({
      id: sessionId,
      isKept,
      profile: () => this.#options.profileFor?.(fingerprint) ?? profileOf(),
      clock: this.#options.clock,
      memory: this.#options.memory,
      onOpen: (flow) => this.#options.onOpen(flow, fingerprint),
      lostServiceIds: () => this.#options.lostServiceIds?.(fingerprint) ?? [],
      onGoaway: () => {
        this.#restsUntil.set(fingerprint, this.#options.clock.nowMs() + TIMERS.reverseRestMs);
        this.#endIfUnlinked(session);
      },
      onAbort: (request) => this.#options.onAbort?.(request, fingerprint),
      onClosed: (_reason, lost) => {
        this.#sessionsByKey.delete(key);
        this.addLost(fingerprint, lost);
      },
    });
    this.#sessionsByKey.set(key, session);
    return session;
  }

  /**
   * Ends the sessions of a peer's replaced worker that stay silent. After a quick reboot, such a session may still have a link that
   * is dead. A worker that still serves open flows answers the PING, or dials again in time.
   */
  endOrphans(fingerprint: string, worker: number): void {
    const { clock } = this.#options;
    const askedAt = clock.nowMs();
    for (const [key, session] of this.#sessionsByKey) {
      if (!key.startsWith(`${fingerprint} ${worker} `)) continue;
      session.mux.ping();
      // If this process runs late, the answer may still be queued. Read it first.
      const endIfSilent = (): void => {
        if (session.receivedAt < askedAt) session.close(ORPHANED);
      };
      clock.after(TIMERS.orphanedSessionMs, () => clock.defer(endIfSilent, "turn"));
    }
  }

  #endIfUnlinked(session: Session): void {
    this.#options.clock.after(TIMERS.orphanedSessionMs, () => {
      if (!session.hasLink) session.close(ORPHANED);
    });
  }

  #countOf(fingerprint: string): number {
    return [...this.#links].filter((link) => link.fingerprint === fingerprint).length;
  }
}
