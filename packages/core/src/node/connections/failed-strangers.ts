import type { PeerId } from "../../identity/id.ts";
import type { NodeState } from "../state/state.ts";

/**
 * The members that this peer has never met, and has failed to dial. Two hosts behind NAT stay in each other's list, and so
 * stop dialling each other. The book keeps that across restarts.
 */
export class FailedStrangers {
  readonly #state: NodeState;
  /** The addresses that each member announced when its dial failed. */
  readonly #addressesByPeer = new Map<PeerId, string>();

  constructor(state: NodeState) {
    this.#state = state;
    state.byPeer.push(this.#addressesByPeer);
    for (const { peer, reachability } of state.book.values()) if (reachability === "unreachable") this.add(peer);
  }

  has(peer: PeerId): boolean {
    return this.#addressesByPeer.has(peer);
  }

  add(peer: PeerId): void {
    this.#addressesByPeer.set(peer, this.#announcedBy(peer));
  }

  /** Returns true if the member was in the list. */
  delete(peer: PeerId): boolean {
    return this.#addressesByPeer.delete(peer);
  }

  /** True if the member is in the list, and has announced other addresses since. */
  hasMoved(peer: PeerId): boolean {
    return this.has(peer) && this.#addressesByPeer.get(peer) !== this.#announcedBy(peer);
  }

  #announcedBy(peer: PeerId): string {
    return String(this.#state.registry.liveOne("peer", peer, peer)?.body.addresses);
  }
}
