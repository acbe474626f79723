import * as LIMITS from "../../base/limits.ts";
import { type Rejection, rejectionOf } from "../../base/rejection.ts";
import type { LinkId } from "../contract/input.ts";
import type { Link } from "../state/link.ts";
import type { NodeState } from "../state/state.ts";

interface LinkEvents {
  /** A handshake has finished. The link may still be rejected in favour of another link to the same peer. */
  onProven(link: Link): void;
  /** A second link was rejected in favour of this link. The other side may have dialled because this link is half-open. */
  onKept(link: Link): void;
  /** `isFirstContact`: one of the two peers has just moved into the other's cluster. */
  onLinked(link: Link, isFirstContact: boolean): void;
  onUnlinked(link: Link): void;
  /** True if a guest showed a valid voucher. */
  isVouched(link: Link): boolean;
}

/** Adds links after their handshakes, and ends them. */
export class LinkLifecycle {
  readonly #state: NodeState;
  readonly #events: LinkEvents;

  constructor(state: NodeState, events: LinkEvents) {
    this.#state = state;
    this.#events = events;
  }

  /**
   * Adds a link after its handshake. If there are two links to one peer, the link that the peer with the smaller id
   * dialled stays. If one side dialled both, only that side knows which link is newer, so it closes the older link.
   */
  add(link: Link, isFirstContact: boolean): Rejection | undefined {
    this.#events.onProven(link);
    const before = this.#state.links.to(link.peer);
    if (before !== undefined && !this.#doesNewStay(before, link)) {
      this.#events.onKept(before);
      return rejectionOf("handshake_duplicate");
    }
    if (before !== undefined) this.#replace(before, link);
    this.#state.links.add(link);
    this.#events.onLinked(link, isFirstContact);
    if (!this.#state.isMember(link.peer)) this.#limitGuest(link);
    return undefined;
  }

  /** Closes a link from this side. */
  end(link: Link, rejection: Rejection): void {
    if (this.#state.links.get(link.id) === undefined) return;
    this.#state.outbox.close(link.id, rejection);
    this.#forget(link, rejection);
  }

  /** Handles the end of a connection. */
  closed(id: LinkId): void {
    const link = this.#state.links.get(id);
    if (link !== undefined) this.#forget(link, rejectionOf("link_closed"));
  }

  #doesNewStay(before: Link, next: Link): boolean {
    if (before.direction === "out" && next.direction === "out") return next.openedAt >= before.openedAt;
    if (before.direction === "in" && next.direction === "in") return true;
    return (next.direction === "out") === this.#state.self < next.peer;
  }

  /**
   * Closes a link that a newer link replaces. If the other side dialled both, first gives that side time to close one
   * of them.
   */
  #replace(before: Link, next: Link): void {
    const isTheirs = before.direction === "in" && next.direction === "in";
    for (const link of this.#state.links.allTo(next.peer))
      if (!isTheirs || link !== before) this.end(link, rejectionOf("handshake_duplicate"));
    if (!isTheirs) return;
    this.#state.timers.set(`${before.id} replaced`, LIMITS.replacedLinkMs, () => {
      if (this.#state.links.to(before.peer) !== before) this.end(before, rejectionOf("handshake_duplicate"));
    });
  }

  /**
   * Closes a guest's link after a minute, unless the guest's admission has arrived by then. If there are too many
   * guests, closes one link at once: that of the oldest guest without a valid voucher, or else of the oldest guest.
   */
  #limitGuest(link: Link): void {
    this.#state.timers.set(`${link.id} guest`, LIMITS.guestMs, () => {
      if (!this.#state.isMember(link.peer))
        this.end(link, rejectionOf("peer_not_accepted", "its admission did not arrive"));
    });
    const guests = this.#state.links.inUse().filter(({ peer }) => !this.#state.isMember(peer));
    if (guests.length <= LIMITS.guests) return;
    const last = guests.find((guest) => !this.#events.isVouched(guest)) ?? guests[0];
    if (last !== undefined) this.end(last, rejectionOf("pending_full"));
  }

  #forget(link: Link, rejection: Rejection): void {
    const { links, timers, outbox } = this.#state;
    links.remove(link);
    timers.cancelAll(`${link.id} `);
    outbox.notify({ type: "peer_unlinked", peer: link.peer, link: link.id, reason: rejection.message });
    this.#events.onUnlinked(link);
  }
}
