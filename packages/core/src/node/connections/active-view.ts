import * as LIMITS from "../../base/limits.ts";
import { rejectionOf } from "../../base/rejection.ts";
import { type Neighbours, neighboursOf, nextDrawAt } from "../../gossip/overlay.ts";
import type { PeerId } from "../../identity/id.ts";
import type { Link } from "../state/link.ts";
import type { NodeState } from "../state/state.ts";
import type { FailedStrangers } from "./failed-strangers.ts";
import type { LinkLifecycle } from "./link-lifecycle.ts";
import type { RelayedCalls } from "./relayed-calls.ts";

/** What the members' reports say about leaves and hubs. */
interface Roles {
  isLeaf(peer: PeerId): boolean;
  isHub(peer: PeerId): boolean;
  knownHubs(): PeerId[];
  /** Announces whether this peer is a leaf. */
  setLeaf(isLeaf: boolean): void;
}

interface Parts {
  readonly calls: RelayedCalls | undefined;
  readonly reports: Roles;
  readonly failedStrangers: FailedStrangers;
  onChange(): void;
}

/**
 * The members with which this peer keeps links (HyParView's active view). All members are known, so all peers compute
 * their neighbours by one rule, see `neighboursOf`. The neighbours change with the membership, and slowly with time.
 *
 * That rule assumes that one of two neighbours can dial the other. A peer that finds otherwise is a **leaf**, and also keeps
 * links to a few **hubs**. All leaves prefer the hubs with the smallest ids, so that any two leaves share a hub.
 */
export class ActiveView {
  readonly #state: NodeState;
  readonly #links: LinkLifecycle;
  readonly #parts: Parts;
  #neighbours: Neighbours = { targets: new Set(), dialled: new Set(), pingEveryMs: new Map() };
  #hubs: readonly PeerId[] = [];

  constructor(state: NodeState, links: LinkLifecycle, parts: Parts) {
    this.#state = state;
    this.#links = links;
    this.#parts = parts;
    state.timers.set(TIMER, 0, () => this.#choose());
  }

  /** The hubs among the targets. Empty unless this peer is a leaf. */
  get hubs(): readonly PeerId[] {
    return this.#hubs;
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

  /** Chooses neighbours again if a report has named other hubs. */
  reported(): void {
    if (String(this.#hubsToKeep()) !== String(this.#hubs)) this.reachabilityChanged();
  }

  /** Closes a new link after some time, unless either end needs it. */
  linked(link: Link): void {
    this.#state.timers.set(`${link.id} unneeded`, LIMITS.unneededLinkMs, () => {
      if (this.#isNeeded(link) || !this.#state.isMember(link.peer)) this.linked(link);
      else this.#links.end(link, rejectionOf("link_unwanted"));
    });
  }

  #isNeeded(link: Link): boolean {
    const { links } = this.#state;
    const { calls, reports } = this.#parts;
    const canSpare = links.inUse().length > LIMITS.hubsPerLeaf && this.#hubs.every((hub) => links.to(hub));
    return (
      !canSpare ||
      !reports.isHub(link.peer) ||
      this.#neighbours.targets.has(link.peer) ||
      calls?.isWaitingFor(link) === true
    );
  }

  #hubsToKeep(): PeerId[] {
    const { self, deadPeers } = this.#state;
    const { reports } = this.#parts;
    const known = reports.isLeaf(self) ? [...new Set([...reports.knownHubs(), ...this.#unlinkedHubs()])] : [];
    const alive = known.filter((peer) => peer !== self && this.#state.isMember(peer) && !deadPeers.has(peer));
    return alive.sort().slice(0, LIMITS.hubsPerLeaf);
  }

  /** The members that this peer has dialled before. A leaf without links knows no other hubs. */
  #unlinkedHubs(): PeerId[] {
    const { book, links } = this.#state;
    return links.isEmpty
      ? [...book.values()].flatMap(({ peer, provenAddresses }) => (provenAddresses.length > 0 ? peer : []))
      : [];
  }

  #chooseWithin(delayMs: number): void {
    const isAlone = this.#state.links.inUse().length === 0;
    this.#state.timers.setSooner(TIMER, isAlone ? 0 : delayMs, () => this.#choose());
  }

  #choose(): void {
    const { self, now, deadPeers, links, timers } = this.#state;
    const { reports, failedStrangers, onChange } = this.#parts;
    const alive = this.#state.members().filter((peer) => !deadPeers.has(peer));
    const { targets, dialled, pingEveryMs } = this.#withUnmeteredWatch(neighboursOf(self, alive, now.wall), alive);
    reports.setLeaf([...targets].some((peer) => failedStrangers.has(peer) && links.to(peer) === undefined));
    this.#hubs = this.#hubsToKeep();
    const withHubs = (peers: ReadonlySet<PeerId>) => new Set([...peers, ...this.#hubs]);
    this.#neighbours = { targets: withHubs(targets), dialled: withHubs(dialled), pingEveryMs };
    // Cap the delay, because the wall clock may be set in the meantime.
    const untilNextMs = Math.min(nextDrawAt(alive.length, now.wall) - now.wall, LIMITS.neighboursCheckedEveryMs);
    timers.set(TIMER, untilNextMs, () => this.#choose());
    onChange();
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
