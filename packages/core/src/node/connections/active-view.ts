import * as LIMITS from "../../base/limits.ts";
import { rejectionOf } from "../../base/rejection.ts";
import { type Neighbours, neighboursOf, nextDrawAt } from "../../gossip/overlay.ts";
import type { PeerId } from "../../identity/id.ts";
import type { Link } from "../state/link.ts";
import type { NodeState } from "../state/state.ts";
import type { LinkLifecycle } from "./link-lifecycle.ts";
import type { RelayedCalls } from "./relayed-calls.ts";

/**
 * The members with which this peer keeps links (HyParView's active view). All members are known, so all peers compute
 * their neighbours by one rule, see `neighboursOf`. The neighbours change with the membership, and slowly with time.
 */
export class ActiveView {
  readonly #state: NodeState;
  readonly #links: LinkLifecycle;
  readonly #calls: RelayedCalls | undefined;
  readonly #onChange: () => void;
  #neighbours: Neighbours = { targets: new Set(), dialled: new Set(), pingEveryMs: new Map() };

  constructor(state: NodeState, links: LinkLifecycle, calls: RelayedCalls | undefined, onChange: () => void) {
    this.#state = state;
    this.#links = links;
    this.#calls = calls;
    this.#onChange = onChange;
    state.timers.set(TIMER, 0, () => this.#choose());
  }

  get neighbours(): Neighbours {
    return this.#neighbours;
  }

  /**
   * Chooses neighbours again once the membership stops changing. Members often join in groups, and each choice costs
   * handshakes.
   */
  membersChanged(): void {
    this.#state.timers.set(QUIET_TIMER, LIMITS.neighboursAfterMs, () => this.#choose());
    this.#chooseWithin(LIMITS.neighboursLatestMs);
  }

  /** Chooses neighbours again soon, even while members keep joining. */
  reachabilityChanged(): void {
    this.#chooseWithin(LIMITS.neighboursAfterMs);
  }

  /** Closes a new link after some time, unless its peer is a neighbour or has yet to answer a call. */
  linked(link: Link): void {
    this.#state.timers.set(`${link.id} unneeded`, LIMITS.unneededLinkMs, () => {
      const isNeeded = this.#neighbours.targets.has(link.peer) || this.#calls?.isWaitingFor(link);
      if (isNeeded || !this.#state.isMember(link.peer)) this.linked(link);
      else this.#links.end(link, rejectionOf("link_unwanted"));
    });
  }

  #chooseWithin(delayMs: number): void {
    const isAlone = this.#state.links.inUse().length === 0;
    this.#state.timers.setSooner(TIMER, isAlone ? 0 : delayMs, () => this.#choose());
  }

  #choose(): void {
    const { self, now, deadPeers, timers } = this.#state;
    const alive = this.#state.members().filter((peer) => !deadPeers.has(peer));
    this.#neighbours = this.#withUnmeteredWatch(neighboursOf(self, alive, now.wall), alive);
    // Cap the delay, because the wall clock may be set in the meantime.
    const untilNextMs = Math.min(nextDrawAt(alive.length, now.wall) - now.wall, LIMITS.neighboursCheckedEveryMs);
    timers.set(TIMER, untilNextMs, () => this.#choose());
    this.#onChange();
  }

  /**
   * Makes the unmetered members also watch each other as if the metered members were absent, because metered members
   * seldom ping.
   */
  #withUnmeteredWatch(neighbours: Neighbours, alive: readonly PeerId[]): Neighbours {
    const { self, now } = this.#state;
    const unmetered = alive.filter((peer) => !this.#state.isMetered(peer));
    if (unmetered.length === alive.length || !unmetered.includes(self)) return neighbours;
    const pingEveryMs = new Map([...neighbours.pingEveryMs, ...neighboursOf(self, unmetered, now.wall).pingEveryMs]);
    return { ...neighbours, pingEveryMs };
  }
}

const TIMER = "neighbours";
const QUIET_TIMER = "members quiet";
