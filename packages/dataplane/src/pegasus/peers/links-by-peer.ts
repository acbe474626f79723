import type { PegasusCounters, PegasusPeer, PegasusUplink } from "../contract.ts";
import * as TIMERS from "../flows/timers.ts";
import type { OpenRequest } from "../frames/frame.ts";
import { type HandOver, LostConnections } from "./lost-connections.ts";
import type { AuthenticatedSocket } from "./network.ts";
import type { PeerLinksOptions } from "./peer-links.ts";
import { PeerLinks } from "./peer-links.ts";

/**
 * The links to the peers that this worker dials. If a peer's data plane is being replaced, its open flows stay on the
 * old session, and further flows use a new session. With many peers, links open on first use and close when they are
 * idle.
 */
export interface LinksByPeerOptions
  extends Omit<PeerLinksOptions, "onGoaway" | "onDown" | "onAbort" | "isKept" | "onUp" | "onLost" | "isReverseOnly"> {
  readonly handOver?: HandOver;
  /** Called for each connection that a peer has lost with an earlier session. */
  readonly onAbort?: (request: OpenRequest, peerId: string) => void;
  /** Called when the last link to a peer is lost. */
  readonly onDown?: (peerId: string) => void;
  /** Called when a peer says that its data plane is being replaced. */
  readonly onReplaced?: (fingerprint: string) => void;
}

/** With up to this many peers all links stay open, which saves the first connection three round trips. */
export const KEPT_PEERS = 32;

export class LinksByPeer {
  readonly #options: LinksByPeerOptions;
  readonly #currentByPeer = new Map<string, PeerLinks>();
  /** Links that close after their last flow. */
  readonly #leaving = new Set<PeerLinks>();
  #peersById: ReadonlyMap<string, PegasusPeer> = new Map();
  /** The peers whose links were requested since the last idle check. */
  readonly #used = new Set<string>();
  /** The certificates of the peers that a former worker could not dial. */
  readonly #reverseOnly = new Set<string>();
  readonly #lost = new LostConnections();
  #cancelIdleCheck: (() => void) | undefined;
  #uplinks: readonly PegasusUplink[] | undefined;
  #isRetired = false;

  constructor(options: LinksByPeerOptions) {
    this.#options = options;
  }

  /** The links for a new flow to this peer. While a new session is dialled, the old session still accepts flows. */
  linksTo(peerId: string): PeerLinks | undefined {
    this.#used.add(peerId);
    this.#dialIfResting(this.#peersById.get(peerId));
    const current = this.#currentByPeer.get(peerId);
    if (current?.mux !== undefined) return current;
    const leaving = [...this.#leaving].filter((links) => links.peer.peerId === peerId);
    return leaving.find((links) => links.mux !== undefined) ?? current ?? leaving.at(-1);
  }

  get counts(): PegasusCounters["links"] {
    return [...this.#currentByPeer].map(([peerId, { openCount, lastError, relayId, path }]) => ({
      peerId,
      open: openCount,
      ...(lastError === undefined ? {} : { lastError }),
      ...(relayId === undefined ? {} : { relayId }),
      ...(path === undefined ? {} : { path }),
    }));
  }

  /** The certificates of the peers to which this worker has only reverse links. */
  get reverseOnly(): string[] {
    return [...this.#currentByPeer.values()].flatMap(({ peer, hasOnlyReverse }) =>
      hasOnlyReverse ? peer.tlsFingerprint : [],
    );
  }

  /** Waits for this peer's reverse links before it dials the peer. */
  expectOffers(fingerprint: string): void {
    this.#reverseOnly.add(fingerprint);
  }

  /** Keeps links to these peers, and closes all other links. */
  apply(peersById: ReadonlyMap<string, PegasusPeer>, uplinks?: readonly PegasusUplink[]): void {
    this.#uplinks = uplinks;
    for (const links of [...this.#currentByPeer.values(), ...this.#leaving]) {
      const peer = peersById.get(links.peer.peerId);
      if (peer?.tlsFingerprint === links.peer.tlsFingerprint) links.update(peer);
      else this.#close(links, "its peer left the plan");
      links.useUplinks(uplinks);
    }
    this.#peersById = peersById;
    this.#lost.keepOnly((fingerprint) => [...peersById.values()].some((peer) => peer.tlsFingerprint === fingerprint));
    if (peersById.size > KEPT_PEERS) this.#checkIdleLater();
    else for (const peer of peersById.values()) this.#dialIfResting(peer);
  }

  /** Dials the peer at once if its session has no link. Links that were closed because they were idle stay closed. */
  redial(peerId: string): void {
    this.#currentByPeer.get(peerId)?.whenUp(0, () => {}, this.#peersById.size > KEPT_PEERS);
  }

  /**
   * Opens a new session with the peer. The open flows stay on the old session. The peer then checks which of this
   * worker's earlier sessions are still alive.
   */
  renew(peerId: string): void {
    const links = this.#currentByPeer.get(peerId);
    if (links !== undefined) this.#leave(links);
    this.#dialIfResting(this.#peersById.get(peerId));
  }

  /** Reports lost connections to the peer, soon or in the next session. */
  addLost({ peerId, tlsFingerprint }: PegasusPeer, requests: readonly OpenRequest[]): void {
    this.#lost.add(tlsFingerprint, requests);
    if (this.#isRetired) this.#handOver();
    // The links that have lost the connections may be closing because their peer has left the plan.
    else this.#options.network.clock.after(0, () => this.#reportOnceHeard(peerId));
  }

  /** Handles a reverse link. Prefers a session that has lost all its links. */
  offer(connection: AuthenticatedSocket): void {
    const { fingerprint } = connection;
    const links = [...this.#leaving, ...this.#currentByPeer.values()].filter(
      ({ peer }) => peer.tlsFingerprint === fingerprint,
    );
    const chosen = links.find(({ openCount }) => openCount === 0) ?? links.at(-1);
    if (chosen !== undefined) {
      chosen.offer(connection);
      return;
    }
    // Dial the peer, because it keeps offering links until this host has shown that it can dial.
    const peer = [...this.#peersById.values()].find(({ tlsFingerprint }) => tlsFingerprint === fingerprint);
    this.#dialIfResting(peer);
    const dialling = peer && this.#currentByPeer.get(peer.peerId);
    if (dialling === undefined || connection.kind === "line") {
      connection.close();
      return;
    }
    if (this.#reverseOnly.has(fingerprint)) {
      dialling.offer(connection);
      return;
    }
    // The dial only gets a head start, because a peer behind NAT never answers it.
    dialling.reserve.put(connection);
    this.#options.network.clock.after(TIMERS.sharedPortAfterMs, () => {
      const reserve = dialling.reserve.take();
      if (reserve !== undefined) dialling.offer(reserve);
    });
  }

  /** Dials no further sessions, and makes the peers offer links to the next workers. Each session closes after its last flow. */
  retire(): void {
    this.#isRetired = true;
    for (const links of [...this.#currentByPeer.values()]) this.#leave(links);
    for (const links of this.#leaving) links.reserve.release();
    this.#handOver();
  }

  close(reason: string): void {
    this.#isRetired = true;
    this.#cancelIdleCheck?.();
    for (const links of [...this.#currentByPeer.values(), ...this.#leaving]) this.#close(links, reason);
  }

  #handOver(): void {
    for (const [fingerprint, requests] of this.#lost.takeAll()) this.#options.handOver?.(fingerprint, requests);
  }

  /**
   * Reports the lost connections when the current session has answered a PING, because its link may be dead since the
   * peer's reboot. A session without a link reports them when its next link joins.
   */
  #reportOnceHeard(peerId: string): void {
    const peer = this.#peersById.get(peerId);
    if (peer === undefined || !this.#lost.has(peer.tlsFingerprint)) return;
    this.#dialIfResting(peer);
    const session = this.#currentByPeer.get(peerId)?.session;
    if (session === undefined) return;
    const { clock } = this.#options.network;
    const askedAt = clock.nowMs();
    session.mux.ping();
    clock.after(TIMERS.silenceMs, () => {
      const isAlive = session === this.#currentByPeer.get(peerId)?.session && session.receivedAt >= askedAt;
      if (isAlive) this.#lost.report(peer.tlsFingerprint, session.mux);
      else this.#reportOnceHeard(peerId);
    });
  }

  #dialIfResting(peer: PegasusPeer | undefined): void {
    if (peer !== undefined && !this.#isRetired && !this.#currentByPeer.has(peer.peerId)) this.#dial(peer);
  }

  #checkIdleLater(): void {
    this.#cancelIdleCheck ??= this.#options.network.clock.after(TIMERS.idleLinksMs, () => {
      this.#cancelIdleCheck = undefined;
      if (this.#peersById.size <= KEPT_PEERS) return;
      this.#closeIdle();
      this.#checkIdleLater();
    });
  }

  #closeIdle(): void {
    for (const [peerId, links] of [...this.#currentByPeer]) {
      if (this.#used.has(peerId) || !links.isIdle) continue;
      links.mux?.goAway();
      this.#leave(links);
    }
    this.#used.clear();
  }

  #dial(peer: PegasusPeer): void {
    const { onDown, onAbort, onReplaced, ...options } = this.#options;
    const links: PeerLinks = new PeerLinks(
      peer,
      {
        ...options,
        isKept: this.#peersById.size <= KEPT_PEERS,
        isReverseOnly: this.#reverseOnly.has(peer.tlsFingerprint),
        onUp: (mux) => this.#lost.report(peer.tlsFingerprint, mux),
        onLost: (requests) => this.addLost(peer, requests),
        onAbort: (request) => onAbort?.(request, peer.peerId),
        onDown: () => onDown?.(peer.peerId),
        onGoaway: () => {
          if (this.#currentByPeer.get(peer.peerId) !== links) return;
          this.renew(peer.peerId);
          onReplaced?.(peer.tlsFingerprint);
        },
      },
      this.#uplinks,
    );
    this.#currentByPeer.set(peer.peerId, links);
  }

  #leave(links: PeerLinks): void {
    this.#currentByPeer.delete(links.peer.peerId);
    this.#leaving.add(links);
    this.#closeWhenIdle(links);
  }

  #closeWhenIdle(links: PeerLinks): void {
    this.#options.network.clock.after(TIMERS.closingLinksPollMs, () => {
      if (!this.#leaving.has(links)) return;
      // New flows need these links until the next session is up.
      const next = this.#currentByPeer.get(links.peer.peerId);
      const isStandingIn = links.mux !== undefined && next !== undefined && next.mux === undefined;
      if (links.hasFlows || isStandingIn) this.#closeWhenIdle(links);
      else this.#close(links, "its flows have ended");
    });
  }

  #close(links: PeerLinks, reason: string): void {
    if (!this.#leaving.delete(links)) this.#currentByPeer.delete(links.peer.peerId);
    links.close(reason);
  }
}
