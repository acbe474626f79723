import * as LIMITS from "../../base/limits.ts";
import { backoffMs } from "../../base/pacing.ts";
import type { Rejection } from "../../base/rejection.ts";
import { MINUTE_MS, type Millis } from "../../base/time.ts";
import type { PeerId } from "../../identity/id.ts";
import type { Address, DialId } from "../contract/input.ts";
import type { Dial, DialCause } from "../state/dial.ts";
import type { Link } from "../state/link.ts";
import type { NodeState } from "../state/state.ts";
import type { ActiveView } from "./active-view.ts";
import { AddressRace } from "./address-race.ts";
import type { FailedStrangers } from "./failed-strangers.ts";
import { PartitionHealing } from "./partition-healing.ts";

/** The state of dialling a member that has no link yet. Instants are monotonic. */
interface Attempts {
  /** The number of consecutive races that failed. An update about the peer resets it. */
  failed: number;
  /** The number of all races. It selects the second address of a short race. */
  races: number;
  /** The race in progress. */
  race: AddressRace | undefined;
  racedAt: Millis;
  /** When the peer last proved its identity on a dial. */
  answeredAt: Millis;
  /** The earliest time for the next race. */
  notBefore: Millis;
}

interface DialerEvents {
  /** A member did not answer where it was expected. Other members should learn of that. */
  onMissed(peer: PeerId): void;
  /** No address of a member has answered. */
  onFailed(peer: PeerId): void;
  /** True if a linked member reaches the peer. */
  isReached(peer: PeerId): boolean;
  /** A member that is up has never answered this peer, which says nothing about that member. */
  onBeyondReach(peer: PeerId): void;
}

type Join = DialCause & { readonly type: "join" };

const NEVER = Number.NEGATIVE_INFINITY;

/** Dials neighbours and other needed peers, and decides when to try again. */
export class Dialer {
  readonly #state: NodeState;
  readonly #activeView: ActiveView;
  readonly #failedStrangers: FailedStrangers;
  readonly #events: DialerEvents;
  readonly #dials = new Map<DialId, Dial>();
  readonly #attemptsByPeer = new Map<PeerId, Attempts>();
  readonly #failedJoinsByAddress = new Map<Address, number>();
  /** Peers to dial although they are not neighbours: for a call, or to check whether they are back. */
  readonly #wanted = new Set<PeerId>();
  /** The number of consecutive links to each peer that ended within seconds. */
  readonly #shortLivedByPeer = new Map<PeerId, number>();
  /** When another member's report last caused a dial. Monotonic. */
  readonly #reportedAtByPeer = new Map<PeerId, Millis>();
  readonly #healing: PartitionHealing;

  constructor(state: NodeState, activeView: ActiveView, failedStrangers: FailedStrangers, events: DialerEvents) {
    this.#failedStrangers = failedStrangers;
    this.#state = state;
    this.#activeView = activeView;
    this.#events = events;
    state.byPeer.push(this.#shortLivedByPeer, this.#reportedAtByPeer);
    const redial = (peer: PeerId, pauseMs: number): void => {
      if (state.now.monotonic >= (this.#attemptsByPeer.get(peer)?.racedAt ?? NEVER) + pauseMs) this.want(peer);
    };
    this.#healing = new PartitionHealing(state, redial, (peer) => this.#isBeyondReach(peer));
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
    if (attempts.race === undefined) this.#dialLater(peer, attempts, 0);
  }

  /** Dials a needed peer now, whatever the backoff, because the host has reached it by other means. */
  pathWorks(peer: PeerId): void {
    const attempts = this.#attemptsByPeer.get(peer);
    const [first] = this.#addressesOf(peer);
    if (attempts === undefined && this.#failedStrangers.has(peer)) this.want(peer);
    if (attempts === undefined || first === undefined) return;
    if (attempts.race === undefined) this.#race(peer, attempts, false);
    // The race may date from the outage, and wait on a source address that this host no longer has.
    else if (this.#state.now.monotonic >= attempts.racedAt + LIMITS.dialBackoffMs)
      this.#dial({ type: "member", peer }, first);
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
      if (this.#failedStrangers.has(peer) && !this.#activeView.hubs.includes(peer)) continue;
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

  /** True if this peer dials the member, or will do so again. */
  isTrying(peer: PeerId): boolean {
    return this.#attemptsByPeer.has(peer);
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
    if (cause.type === "join") this.#joinFailed(dial, cause, rejection);
    else this.#attemptsByPeer.get(cause.peer)?.race?.failed(dial, rejection);
  }

  /**
   * Handles the peer's proof of its identity on a dial. Returns false if the handshake should end, because another
   * connection to that peer was faster.
   */
  answered(dial: Dial): boolean {
    if (dial.cause.type === "join") return true;
    const { links, now } = this.#state;
    const attempts = this.#attemptsByPeer.get(dial.cause.peer);
    if (attempts === undefined) return links.to(dial.cause.peer) === undefined;
    if (now.monotonic < attempts.answeredAt + LIMITS.dialGraceMs && attempts.race !== undefined) return false;
    attempts.answeredAt = now.monotonic;
    attempts.race?.won(dial);
    return true;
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
    if (this.#failedStrangers.delete(peer)) this.#activeView.reachabilityChanged();
    // The first link may mean that this peer's own outage has ended.
    if (this.#state.links.all().length === 1) this.changedAll();
  }

  /** Handles the end of a link. Each consecutive link that ends within seconds increases the delay before the next dial. */
  unlinked({ peer, openedAt }: Link): void {
    const { now, links } = this.#state;
    // Another link to the peer may have replaced this link.
    if (links.to(peer) !== undefined) return;
    const isShort = now.monotonic - openedAt < LIMITS.shortLinkMs;
    const shortLived = isShort ? (this.#shortLivedByPeer.get(peer) ?? 0) + 1 : 0;
    this.#shortLivedByPeer.set(peer, shortLived);
    const waitMs = shortLived === 0 ? LIMITS.dialBackoffMs * this.#state.random() : this.#backoffMs(shortLived);
    const attempts = this.#attemptsOf(peer);
    attempts.notBefore = now.monotonic + waitMs;
    this.#dialLater(peer, attempts, waitMs);
    this.#healing.redialWhileAlone();
  }

  /** Tries a peer again soon, because something about it changed. */
  changed(peer: PeerId): void {
    if (this.#failedStrangers.hasMoved(peer)) this.#retryStranger(peer);
    const attempts = this.#attemptsByPeer.get(peer);
    if (attempts === undefined) return;
    if (attempts.race !== undefined) {
      attempts.race.advance();
      return;
    }
    // Do not reschedule the first dial: the other side may be about to dial.
    if (attempts.failed === 0 && this.#state.timers.has(timerOf(peer))) return;
    attempts.failed = 0;
    this.#dialLater(peer, attempts, LIMITS.dialBackoffMs * this.#state.random());
  }

  changedAll(): void {
    for (const peer of this.#attemptsByPeer.keys()) this.changed(peer);
  }

  /** Dials all missing neighbours again, even those that have never answered. */
  retryAll(): void {
    this.changedAll();
    for (const peer of this.#activeView.neighbours.targets) if (this.#failedStrangers.has(peer)) this.want(peer);
  }

  #retryStranger(peer: PeerId): void {
    this.#failedStrangers.add(peer);
    if (this.#activeView.neighbours.targets.has(peer)) this.want(peer);
  }

  #isBeyondReach(peer: PeerId): boolean {
    return this.#failedStrangers.has(peer) && this.#events.isReached(peer) && !this.#activeView.hubs.includes(peer);
  }

  /** Retries an unreachable peer because another member reaches it, at most once a minute. */
  reportedReachable(peer: PeerId): void {
    const { monotonic } = this.#state.now;
    if ((this.#attemptsByPeer.get(peer)?.failed ?? 0) < LIMITS.dialTries) return;
    if (monotonic < (this.#reportedAtByPeer.get(peer) ?? NEVER) + MINUTE_MS) return;
    this.#reportedAtByPeer.set(peer, monotonic);
    this.changed(peer);
  }

  /** Keeps the addresses of a peer that was revoked or left, because its record is dropped. See `PartitionHealing`. */
  ended(peer: PeerId): void {
    this.#state.updateBook(peer, { provenAddresses: this.#addressesOf(peer).slice(0, 4) });
    this.#healing.probeSoon();
  }

  /** True if this peer should keep dialling the other peer. This includes dead former neighbours. */
  #isNeeded(peer: PeerId): boolean {
    const { deadPeers } = this.#state;
    return this.#activeView.neighbours.targets.has(peer) || this.#wanted.has(peer) || deadPeers.has(peer);
  }

  #attemptsOf(peer: PeerId): Attempts {
    const attempts = this.#attemptsByPeer.get(peer) ?? {
      failed: 0,
      races: 0,
      race: undefined,
      racedAt: NEVER,
      answeredAt: NEVER,
      notBefore: 0,
    };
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
    timers.setSooner(timerOf(peer), Math.max(0, waitMs, leastMs), () =>
      this.#race(peer, attempts, attempts.failed > 0 && this.#isMeteredPath(peer)),
    );
  }

  /** @param isShort whether to dial two addresses only, to save bytes */
  #race(peer: PeerId, attempts: Attempts, isShort: boolean): void {
    if (!this.#isNeeded(peer)) {
      this.#giveUp(peer);
      return;
    }
    // Without an address, wait for the peer's record. See `changed`.
    if (this.#addressesOf(peer).length === 0) return;
    attempts.races += 1;
    attempts.racedAt = this.#state.now.monotonic;
    attempts.answeredAt = NEVER;
    attempts.race = new AddressRace(this.#state, {
      timer: timerOf(peer),
      addresses: () => (isShort ? shortListOf(this.#addressesOf(peer), attempts.races) : this.#addressesOf(peer)),
      dial: (address) => this.#dial({ type: "member", peer }, address),
      onFirstFailed: () => this.#isMet(peer) && this.#events.onMissed(peer),
      onFailed: (address, rejection) => this.#raceFailed(peer, attempts, address, rejection),
    });
    attempts.race.advance();
  }

  #isMet(peer: PeerId): boolean {
    return this.#state.book.get(peer)?.lastHandshakeAt !== undefined;
  }

  #dial(cause: DialCause, address: Address): Dial {
    const { outbox, flags } = this.#state;
    const id = this.#state.randomText();
    const isStranger = cause.type === "member" && !this.#isMet(cause.peer);
    const shown = isStranger && flags.voucher !== undefined ? { voucher: flags.voucher } : {};
    const dial = { id, cause, address, ...shown };
    this.#dials.set(id, dial);
    outbox.dial({
      type: "dial",
      dial: id,
      address,
      ...(cause.type === "member" ? { peer: cause.peer } : {}),
      ...shown,
    });
    return dial;
  }

  #joinFailed({ address, found }: Dial, cause: Join, rejection: Rejection): void {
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
    if (rejection.code === "handshake_duplicate") return;
    const newcomer = found === undefined ? {} : { found };
    this.#state.outbox.notify({ type: "join_failed", address, rejection, ...newcomer });
  }

  #raceFailed(peer: PeerId, attempts: Attempts, address: Address, rejection: Rejection): void {
    const { timers, now } = this.#state;
    timers.cancel(timerOf(peer));
    attempts.failed += 1;
    attempts.race = undefined;
    this.#wanted.delete(peer);
    this.#events.onFailed(peer);
    if (!this.#isMet(peer) && attempts.answeredAt === NEVER) {
      if (!this.#failedStrangers.has(peer)) this.#activeView.reachabilityChanged();
      this.#failedStrangers.add(peer);
    }
    if (this.#isBeyondReach(peer)) {
      this.#giveUp(peer);
      this.#state.updateBook(peer, { reachability: "unreachable" });
      this.#events.onBeyondReach(peer);
      return;
    }
    // A failed first dial to a peer that was never reached does not mean that the peer is down.
    if (this.#isMet(peer) || attempts.failed >= LIMITS.dialTries) this.#events.onMissed(peer);
    if (attempts.failed < LIMITS.dialTries) {
      // The pause counts from the start of the race, which takes several seconds if addresses are silent.
      this.#dialLater(peer, attempts, attempts.racedAt + this.#backoffMs(attempts.failed) - now.monotonic);
      return;
    }
    this.#dialLater(peer, attempts, LIMITS.unreachableRetryMs * (0.5 + this.#state.random()));
    if (attempts.failed > LIMITS.dialTries) return;
    this.#healing.probeSoon();
    this.#state.updateBook(peer, { reachability: "unreachable" });
    this.#state.outbox.notify({ type: "peer_unreachable", peer, address, reason: rejection.message });
  }

  #isMeteredPath(peer: PeerId): boolean {
    return this.#state.isMetered(this.#state.self) || this.#state.isMetered(peer);
  }

  /** Returns a peer's addresses: first the addresses that have worked, then the addresses in its record. */
  #addressesOf(peer: PeerId): readonly Address[] {
    const record = this.#state.registry.liveOne("peer", peer, peer);
    const announced = record === undefined ? [] : (record.body.addresses as readonly string[]);
    return [...new Set([...(this.#state.book.get(peer)?.provenAddresses ?? []), ...announced])];
  }

  /** Exponential backoff: 1 s, 2 s, 4 s and so on up to about a minute, plus up to 50% jitter. */
  #backoffMs(failed: number): number {
    return backoffMs(failed - 1, LIMITS.dialBackoffMs, 64 * LIMITS.dialBackoffMs) * (1 + this.#state.random() / 2);
  }
}

/** Returns the first address, and one of the others in turn. */
function shortListOf(addresses: readonly Address[], turn: number): readonly Address[] {
  const second = 1 + (turn % Math.max(1, addresses.length - 1));
  return addresses.filter((_, at) => at === 0 || at === second);
}

/** The timer for a peer's next race, or for the next step of its race. */
function timerOf(peer: PeerId): string {
  return `dial ${peer}`;
}
