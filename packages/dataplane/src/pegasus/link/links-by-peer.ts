import type { PegasusCounters, PegasusPeer, PegasusUplink } from "../contract.ts";
import type { Dialled } from "./dial.ts";
import { PeerLinks, type PeerLinksOptions } from "./peer-links.ts";

/**
 * The links to the peers that this worker dials. If a peer's data plane is being replaced, its open flows stay on the
 * old session, and further flows use a new one.
 */
export interface LinksByPeerOptions extends Omit<PeerLinksOptions, "onGoaway" | "onDown"> {
  /** Called when the last link to a peer is lost. */
  readonly onDown?: (peerId: string) => void;
}

export class LinksByPeer {
  readonly #options: LinksByPeerOptions;
  readonly #currentByPeer = new Map<string, PeerLinks>();
  /** Links that close after their last flow. */
  readonly #leaving = new Set<PeerLinks>();
  #uplinks: readonly PegasusUplink[] | undefined;
  #isRetired = false;

  constructor(options: LinksByPeerOptions) {
    this.#options = options;
  }

  /** The links for a new flow to this peer. While a new session is dialled, the old one still takes flows. */
  linksTo(peerId: string): PeerLinks | undefined {
    const current = this.#currentByPeer.get(peerId);
    if (current?.mux !== undefined) return current;
    return [...this.#leaving].find((links) => links.peer.peerId === peerId && links.mux !== undefined) ?? current;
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

  /** Keeps links to these peers, and closes the others. */
  apply(peersById: ReadonlyMap<string, PegasusPeer>, uplinks?: readonly PegasusUplink[]): void {
    this.#uplinks = uplinks;
    for (const links of [...this.#currentByPeer.values(), ...this.#leaving]) {
      const peer = peersById.get(links.peer.peerId);
      if (peer?.tlsFingerprint === links.peer.tlsFingerprint) links.update(peer);
      else this.#close(links, "its peer left the plan");
      links.useUplinks(uplinks);
    }
    if (this.#isRetired) return;
    for (const [peerId, peer] of peersById) if (!this.#currentByPeer.has(peerId)) this.#dial(peer);
  }

  /** Takes a reverse link. A session that has lost all its links needs it most. */
  offer(dialled: Dialled, fingerprint: string): void {
    const links = [...this.#leaving, ...this.#currentByPeer.values()].filter(
      ({ peer }) => peer.tlsFingerprint === fingerprint,
    );
    const chosen = links.find(({ openCount }) => openCount === 0) ?? links.at(-1);
    if (chosen === undefined) dialled.socket.destroy();
    else chosen.offer(dialled);
  }

  /** Dials no further sessions. Each open one closes after its last flow. */
  retire(): void {
    this.#isRetired = true;
    for (const links of [...this.#currentByPeer.values()]) this.#leave(links);
  }

  close(reason: string): void {
    for (const links of [...this.#currentByPeer.values(), ...this.#leaving]) this.#close(links, reason);
  }

  #dial(peer: PegasusPeer): void {
    const { onDown, ...options } = this.#options;
    const links: PeerLinks = new PeerLinks(
      peer,
      {
        ...options,
        onDown: () => onDown?.(peer.peerId),
        onGoaway: () => {
          if (this.#currentByPeer.get(peer.peerId) !== links) return;
          this.#leave(links);
          this.#dial(links.peer);
        },
      },
      this.#uplinks,
    );
    this.#currentByPeer.set(peer.peerId, links);
  }

  #leave(links: PeerLinks): void {
    this.#currentByPeer.delete(links.peer.peerId);
    this.#leaving.add(links);
    links.closeWhenIdle(() => this.#leaving.delete(links));
  }

  #close(links: PeerLinks, reason: string): void {
    if (!this.#leaving.delete(links)) this.#currentByPeer.delete(links.peer.peerId);
    links.close(reason);
  }
}
