/**
 * Extends presence to large clusters. A connectivity record names at most 64 links, and two members of a large cluster
 * may share no neighbour. So each member also tells its links which members it is linked to, and which members those are
 * linked to. The second list follows only from the first lists of others, so a dead member cannot be kept alive in a loop.
 */
import * as LIMITS from "../../base/limits.ts";
import type { Millis } from "../../base/time.ts";
import { hasShape, object, text } from "../../encoding/shape.ts";
import type { PeerId } from "../../identity/id.ts";
import { TAG_LENGTH, tagOf, tagsIn } from "../../kinds/connectivity.ts";
import { type Link, PerLink } from "../state/link.ts";
import type { NodeState } from "../state/state.ts";

const TIMER = "wide presence";
/** The feature of the peers that understand these lists. */
const FEATURE = "fleets";
const MOST_LISTED = 50_000;
const SENT_AFTER_MS = 50;
const LEAST_PAUSE_MS = 2 * LIMITS.connectivityEveryMs;
/** While members keep changing, the lists take at most this much of a node's bandwidth. */
const BYTES_PER_MS = 250;

const listShape = text(0, MOST_LISTED * TAG_LENGTH);
const listsShape = object({ linked: listShape, beyond: listShape });

interface Exchange {
  linked: ReadonlySet<string>;
  beyond: ReadonlySet<string>;
  /** The text that this peer has last sent on the link. */
  sent: string;
}

const NOTHING = textOf([], []);

export class WidePresence {
  readonly #state: NodeState;
  readonly #isOpen: (link: Link) => boolean;
  readonly #exchange = new PerLink((): Exchange => ({ linked: new Set(), beyond: new Set(), sent: NOTHING }));
  /** Monotonic. */
  #pausedUntil: Millis = Number.NEGATIVE_INFINITY;

  /** @param isOpen true for a link on which this peer has begun to send its reports */
  constructor(state: NodeState, isOpen: (link: Link) => boolean) {
    this.#state = state;
    this.#isOpen = isOpen;
  }

  /** True if the other side of the link reaches the peer in one or two hops. */
  reaches(link: Link, peer: PeerId): boolean {
    const { linked, beyond } = this.#exchange.of(link);
    return linked.has(tagOf(peer)) || beyond.has(tagOf(peer));
  }

  /** Keeps the lists that the other side has sent. Returns false for any other value. */
  receive(value: unknown, link: Link): boolean {
    if (!hasShape(listsShape, value)) return false;
    const exchange = this.#exchange.of(link);
    exchange.linked = tagsIn(value.linked);
    exchange.beyond = tagsIn(value.beyond);
    this.sendSoon();
    return true;
  }

  /** Sends the lists on each link on which they have changed. */
  sendSoon(): void {
    const { now, timers } = this.#state;
    timers.setSooner(TIMER, Math.max(SENT_AFTER_MS, this.#pausedUntil - now.monotonic), () => this.#send());
  }

  #send(): void {
    const state = this.#state;
    const links = state.links.inUse().filter((link) => this.#isOpen(link) && state.isMember(link.peer));
    const isNeeded = state.members().length > LIMITS.fullMeshPeers && links.length > 1;
    const text = isNeeded ? this.#listsOf(links) : NOTHING;
    const outdated = links.filter((link) => this.#exchange.of(link).sent !== text && this.#understands(link.peer));
    for (const link of outdated) {
      this.#exchange.of(link).sent = text;
      state.outbox.sendRecords(link.id, [{ text }]);
    }
    if (outdated.length > 0)
      this.#pausedUntil =
        state.now.monotonic + Math.max(LEAST_PAUSE_MS, (outdated.length * text.length) / BYTES_PER_MS);
  }

  #listsOf(links: readonly Link[]): string {
    const linked = new Set(links.map(({ peer }) => tagOf(peer)));
    const beyond = new Set(links.flatMap((link) => [...this.#exchange.of(link).linked]));
    for (const tag of [...linked, tagOf(this.#state.self)]) beyond.delete(tag);
    return textOf([...linked], [...beyond]);
  }

  #understands(peer: PeerId): boolean {
    const features = this.#state.registry.liveOne("peer", peer, peer)?.body.features;
    return Array.isArray(features) && features.includes(FEATURE);
  }
}

/** The lists need no signature: they are never passed on, and the link authenticates them. */
function textOf(linked: string[], beyond: string[]): string {
  const listOf = (tags: string[]) => tags.sort().slice(0, MOST_LISTED).join("");
  return JSON.stringify({ kind: "connectivity", linked: listOf(linked), beyond: listOf(beyond) });
}
