import * as LIMITS from "../../base/limits.ts";
import type { Rejection } from "../../base/rejection.ts";
import { MINUTE_MS, type Millis } from "../../base/time.ts";
import type { PeerId } from "../../identity/id.ts";
import type { Address, DialId } from "../contract/input.ts";
import type { Dial, DialCause } from "../state/dial.ts";
import type { Link } from "../state/link.ts";
import type { NodeState } from "../state/state.ts";
import type { ActiveView } from "./active-view.ts";

/** The state of dialling a member that has no link yet. The timer for the next dial is named after the peer. */
interface Attempts {
  failed: number;
  /** Which of the peer's addresses is next. An update about the peer resets `failed`, but not this index. */
  addressAt: number;
  isDialling: boolean;
  /** The earliest time for the next dial. Monotonic. */
  notBefore: Millis;
}

type Join = DialCause & { readonly type: "join" };

/** Dials neighbours and other needed peers, and decides when to try again. */
export class Dialer {
  readonly #state: NodeState;
  readonly #activeView: ActiveView;
  readonly #onFailed: (peer: PeerId, isReported: boolean) => void;
  readonly #dials = new Map<DialId, Dial>();
  readonly #attemptsByPeer = new Map<PeerId, Attempts>();
  readonly #failedJoinsByAddress = new Map<Address, number>();
  /** Peers to dial although they are not neighbours: for a call, or to check whether they are back. */
  readonly #wanted = new Set<PeerId>();
  /** The number of consecutive links to each peer that ended within a minute. */
  readonly #shortLivedByPeer = new Map<PeerId, number>();
  /** When another member's report last caused a dial. Monotonic. */
  readonly #reportedAtByPeer = new Map<PeerId, Millis>();
  #probeEveryMs = LIMITS.probeFirstMs;

  /**
   * @param onFailed called for each failed dial of a member; `isReported` says whether to report the failure to other
   * members
   */
  constructor(state: NodeState, activeView: ActiveView, onFailed: (peer: PeerId, isReported: boolean) => void) {
    this.#state = state;
    this.#activeView = activeView;
    this.#onFailed = onFailed;
    this.#probeSoon();
  }

  /** Dials the address of a peer that an operator adds. */
  join(cause: Join): void {
    this.#failedJoinsByAddress.set(cause.address, 0);
    this.#dial(cause, cause.address);
  }

  /** Dials a member now, even if it is not a neighbour. */
  want(peer: PeerId): void {
    if (this.#state.links.to(peer) !== undefined) return;
    this.#wanted.add(peer);
    const attempts = this.#attemptsOf(peer);
    if (!attempts.isDialling) this.#dialLater(peer, attempts, 0);
  }

  /**
   * Dials new neighbours, and stops dialling peers that are no longer needed. One of two neighbours waits before it
   * dials, so that they seldom dial each other at once.
   */
  neighboursChanged(): void {
    const { targets, dialled } = this.#activeView.neighbours;
    for (const peer of [...this.#attemptsByPeer.keys()]) if (!this.#isNeeded(peer)) this.#giveUp(peer);
    for (const peer of targets) {
      if (this.#state.links.to(peer) !== undefined || this.#attemptsByPeer.has(peer)) continue;
      const isDialled = dialled.has(peer) || this.#cannotBeDialled();
      const waitMs = isDialled ? 0 : LIMITS.dialledFirstMs * (1 + this.#state.random());
      this.#dialLater(peer, this.#attemptsOf(peer), waitMs);
    }
  }

  /** True if no other peer will dial this peer, because it has no address or has not yet completed any handshake. */
  #cannotBeDialled(): boolean {
    const { book, self } = this.#state;
    return (
      this.#addressesOf(self).length === 0 || [...book.values()].every((entry) => entry.lastHandshakeAt === undefined)
    );
  }

  /** Removes and returns the pending dial with this id, once it has connected or failed. */
  redeem(id: DialId): Dial | undefined {
    const dial = this.#dials.get(id);
    this.#dials.delete(id);
    return dial;
  }

  /** Handles a failed dial, or a failed handshake on its connection. */
  failed(dial: Dial, rejection: Rejection): void {
    const { cause } = dial;
    const isLinked = rejection.code === "handshake_duplicate";
    if (cause.type === "join") this.#joinFailed(dial, cause, rejection, isLinked);
    else if (isLinked) this.#giveUp(cause.peer);
    else this.#memberFailed(dial, cause.peer, rejection);
  }

  /** Records that a dial has reached its peer. */
  reached({ cause, address }: Dial, peer: PeerId): void {
    const known = this.#state.book.get(peer)?.provenAddresses ?? [];
    this.#state.updateBook(peer, { provenAddresses: [...new Set([address, ...known])].slice(0, 4) });
    if (cause.type !== "join") return;
    this.#failedJoinsByAddress.delete(address);
    this.#state.outbox.notify({ type: "joined", address, peer });
  }

  linked({ peer }: Link): void {
    this.#giveUp(peer);
  }

  /**
   * Handles the end of a link. Each consecutive link that lasts less than a minute increases the delay before the next
   * dial.
   */
  unlinked({ peer, openedAt }: Link): void {
    const { now, links } = this.#state;
    // Another link to the peer may have replaced this link.
    if (links.to(peer) !== undefined) return;
    const isShort = now.monotonic - openedAt < MINUTE_MS;
    const shortLived = isShort ? (this.#shortLivedByPeer.get(peer) ?? 0) + 1 : 0;
    this.#shortLivedByPeer.set(peer, shortLived);
    const waitMs = shortLived === 0 ? LIMITS.dialBackoffMs * this.#state.random() : this.#backoffMs(shortLived);
    const attempts = this.#attemptsOf(peer);
    attempts.notBefore = now.monotonic + waitMs;
    this.#dialLater(peer, attempts, waitMs);
  }

  /** Tries a peer again soon, because something about it changed. */
  changed(peer: PeerId): void {
    const attempts = this.#attemptsByPeer.get(peer);
    if (attempts === undefined || attempts.isDialling) return;
    // Do not reschedule the first dial: the other side may be about to dial.
    if (attempts.failed === 0 && this.#state.timers.has(timerOf(peer))) return;
    attempts.failed = 0;
    this.#dialLater(peer, attempts, LIMITS.dialBackoffMs * this.#state.random());
  }

  changedAll(): void {
    for (const peer of this.#attemptsByPeer.keys()) this.changed(peer);
  }

  /** Retries an unreachable peer because another member reaches it, at most once a minute. */
  reportedReachable(peer: PeerId): void {
    const { monotonic } = this.#state.now;
    if ((this.#attemptsByPeer.get(peer)?.failed ?? 0) < LIMITS.dialTries) return;
    if (monotonic < (this.#reportedAtByPeer.get(peer) ?? Number.NEGATIVE_INFINITY) + MINUTE_MS) return;
    this.#reportedAtByPeer.set(peer, monotonic);
    this.changed(peer);
  }

  /** Keeps the addresses of a peer that was revoked or left, because its record is dropped. See `#isUninformed`. */
  ended(peer: PeerId): void {
    this.#state.updateBook(peer, { provenAddresses: this.#addressesOf(peer).slice(0, 4) });
    this.#probeSoon();
  }

  /** True if this peer should keep dialling the other peer. This includes dead former neighbours. */
  #isNeeded(peer: PeerId): boolean {
    const { deadPeers } = this.#state;
    return this.#activeView.neighbours.targets.has(peer) || this.#wanted.has(peer) || deadPeers.has(peer);
  }

  #attemptsOf(peer: PeerId): Attempts {
    const attempts = this.#attemptsByPeer.get(peer) ?? { failed: 0, addressAt: 0, isDialling: false, notBefore: 0 };
    this.#attemptsByPeer.set(peer, attempts);
    return attempts;
  }

  #giveUp(peer: PeerId): void {
    this.#attemptsByPeer.delete(peer);
    this.#wanted.delete(peer);
    this.#state.timers.cancel(timerOf(peer));
  }

  #dialLater(peer: PeerId, attempts: Attempts, waitMs: number): void {
    const { timers, now } = this.#state;
    const leastMs = attempts.notBefore - now.monotonic;
    timers.setSooner(timerOf(peer), Math.max(waitMs, leastMs), () => this.#dialMember(peer, attempts));
  }

  #dialMember(peer: PeerId, attempts: Attempts): void {
    if (!this.#isNeeded(peer)) {
      this.#giveUp(peer);
      return;
    }
    const addresses = this.#addressesOf(peer);
    const address = addresses[attempts.addressAt % Math.max(1, addresses.length)];
    // Without an address, wait for the peer's record. See `changed`.
    if (address === undefined) return;
    attempts.isDialling = true;
    this.#dial({ type: "member", peer }, address);
  }

  #dial(cause: DialCause, address: Address): void {
    const { outbox, book, flags } = this.#state;
    const id = this.#state.randomText();
    const isStranger = cause.type === "member" && book.get(cause.peer)?.lastHandshakeAt === undefined;
    const shown = isStranger && flags.voucher !== undefined ? { voucher: flags.voucher } : {};
    this.#dials.set(id, { id, cause, address, ...shown });
    outbox.dial({
      type: "dial",
      dial: id,
      address,
      ...(cause.type === "member" ? { peer: cause.peer } : {}),
      ...shown,
    });
  }

  #joinFailed({ address, found }: Dial, cause: Join, rejection: Rejection, isLinked: boolean): void {
    const failed = (this.#failedJoinsByAddress.get(address) ?? 0) + 1;
    this.#failedJoinsByAddress.set(address, failed);
    // Do not retry after a refusal. Retry after a broken connection: the other side may already have moved into this
    // cluster.
    const isUnanswered = rejection.code === "peer_unreachable" || rejection.code === "link_closed";
    if (isUnanswered && failed < LIMITS.dialTries) {
      this.#state.timers.set(`join ${address}`, this.#backoffMs(failed), () => this.#dial(cause, address));
      return;
    }
    this.#failedJoinsByAddress.delete(address);
    if (isLinked) return;
    const newcomer = found === undefined ? {} : { found };
    this.#state.outbox.notify({ type: "join_failed", address, rejection, ...newcomer });
  }

  #memberFailed({ address }: Dial, peer: PeerId, rejection: Rejection): void {
    const attempts = this.#attemptsByPeer.get(peer);
    if (attempts === undefined) return;
    attempts.failed += 1;
    attempts.addressAt += 1;
    attempts.isDialling = false;
    this.#wanted.delete(peer);
    // A failed first dial to a peer that was never reached does not mean that the peer is down.
    const isMet = this.#state.book.get(peer)?.lastHandshakeAt !== undefined;
    this.#onFailed(peer, isMet || attempts.failed >= LIMITS.dialTries);
    if (attempts.failed < LIMITS.dialTries) {
      this.#dialLater(peer, attempts, this.#backoffMs(attempts.failed));
      return;
    }
    this.#dialLater(peer, attempts, LIMITS.unreachableRetryMs * (0.5 + this.#state.random()));
    if (attempts.failed > LIMITS.dialTries) return;
    this.#probeSoon();
    this.#state.updateBook(peer, { reachability: "unreachable" });
    this.#state.outbox.notify({ type: "peer_unreachable", peer, address, reason: rejection.message });
  }

  #probeSoon(): void {
    this.#probeEveryMs = LIMITS.probeFirstMs;
    this.#state.timers.setSooner("probe", this.#probeEveryMs * (0.5 + this.#state.random()), () => this.#probe());
  }

  /**
   * Dials one random peer that no member reaches, with exponential backoff. After a partition, some pair of peers
   * eventually connects, and their reports reconnect the others.
   */
  #probe(): void {
    const { authority, links, self, timers } = this.#state;
    const gone = [...authority.admitted()].filter(
      (peer) => peer !== self && links.to(peer) === undefined && (this.#isGone(peer) || this.#isUninformed(peer)),
    );
    const [one] = this.#state.someOf(gone, 1);
    if (one === undefined) return;
    this.want(one);
    this.#probeEveryMs = Math.min(2 * this.#probeEveryMs, LIMITS.unreachableRetryMs);
    timers.set("probe", this.#probeEveryMs * (0.5 + this.#state.random()), () => this.#probe());
  }

  #isGone(peer: PeerId): boolean {
    const { book, deadPeers } = this.#state;
    return this.#state.isMember(peer) && (deadPeers.has(peer) || book.get(peer)?.reachability === "unreachable");
  }

  /**
   * True if a peer was revoked and has not connected since. Normally it learns of its revocation when it dials a
   * member. But if the two sides of a partition revoked each other, neither side would dial.
   */
  #isUninformed(peer: PeerId): boolean {
    const ending = this.#state.authority.endingOf(peer);
    if (ending === undefined || ending.at < this.#state.now.wall - LIMITS.retentionMs) return false;
    return (this.#state.book.get(peer)?.lastHandshakeAt ?? 0) < ending.at;
  }

  /** Returns a peer's addresses: first the addresses that have worked, then the addresses in its record. */
  #addressesOf(peer: PeerId): readonly Address[] {
    const record = this.#state.registry.liveOne("peer", peer, peer);
    const announced = record === undefined ? [] : (record.body.addresses as readonly string[]);
    return [...new Set([...(this.#state.book.get(peer)?.provenAddresses ?? []), ...announced])];
  }

  /** Exponential backoff: 1 s, 2 s, 4 s and so on up to about a minute, plus up to 50% jitter. */
  #backoffMs(failed: number): number {
    return LIMITS.dialBackoffMs * 2 ** (Math.min(failed, 7) - 1) * (1 + this.#state.random() / 2);
  }
}

function timerOf(peer: PeerId): string {
  return `dial ${peer}`;
}
