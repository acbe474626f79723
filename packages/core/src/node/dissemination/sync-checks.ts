/**
 * Finds out whether this peer and its linked members have exchanged the records that they held at a given moment. Equal
 * hashes cannot show this while members keep writing, so both sides compare range by range, and record by record in
 * the small ranges that differ. The buckets are those of the group `others`, followed by those of `peers`: without the peer
 * records, a peer that has left would count as a member.
 */

import { type Millis, SECOND_MS } from "../../base/time.ts";
import {
  boolean,
  hasShape,
  integer,
  listOf,
  object,
  oneOf,
  optional,
  type Shaped,
  text,
  tuple,
} from "../../encoding/shape.ts";
import { hashesShape, type MessageOf } from "../../gossip/message.ts";
import { Ranges, rangeOfBucket, shortHashOf } from "../../gossip/ranges.ts";
import type { OwnerId, PeerId } from "../../identity/id.ts";
import { BUCKETS } from "../../registry/digest.ts";
import type { RecordKey } from "../../registry/record.ts";
import type { RegistryEntry } from "../../registry/registry.ts";
import { isExpired } from "../../registry/retention.ts";
import type { FlowControl } from "../connections/flow-control.ts";
import { type Link, PerLink } from "../state/link.ts";
import type { NodeState } from "../state/state.ts";
import { DistantHolders } from "./distant-holders.ts";
import type { Heartbeats } from "./heartbeats.ts";
import { sendOffer } from "./offer.ts";

/** The most records that one round lists on each side. The remaining buckets wait for a later round. */
const MOST_LISTED = 2048;
const COMPARED = 2 * BUCKETS;

/** The most ranges that one round asks about. */
const MOST_ASKED = 4096;

/** A number below `COMPARED` is a bucket. Its multiples of `COMPARED` number the ranges inside it, level by level. */
const bucketShape = integer(0, COMPARED * 16 ** 6);
const hashShape = text(11, 11);
/** The key, version and short content hash of each record in a bucket. */
const listingShape = listOf(tuple(text(1, 384), integer(1), hashShape), MOST_LISTED);
const questionShape = object({
  compare: listOf(tuple(bucketShape, hashShape), MOST_ASKED),
  /** Asks for the member's hashes in return. */
  hashes: optional(hashesShape),
  can_split: optional(boolean),
  is_leaving: optional(boolean),
});
const answerShape = object({
  same: listOf(bucketShape, MOST_ASKED),
  /** The ranges about whose parts the next round should ask. */
  split: optional(listOf(bucketShape, MOST_ASKED)),
  listed: listOf(tuple(bucketShape, listingShape), MOST_ASKED),
});

const statusShape = object({
  /**
   * Absent once the peer has the cluster's records. `searching`: one of its seeds may still answer. `waiting`: none can,
   * but a linked peer's seed may.
   */
  catching_up: optional(oneOf("searching", "waiting")),
  /** The peer is about to end, and its records end with it. */
  is_leaving: optional(boolean),
});

/** What a peer says about itself in a comparison. */
export type SyncStatus = Shaped<typeof statusShape>;

/** Compares this peer's records, as they were when the check began, with those of its linked members. */
export interface SyncCheck {
  /**
   * True once there is a linked member, and each linked member and this peer hold what the other side held, or later
   * versions. The host calls it repeatedly, and then feeds `wake`, which sends the next rounds.
   */
  hasPassed(): boolean;
  /** The status of each linked member that has passed. */
  statuses(): SyncStatus[];
  /** True if a member that was not leaving has shown that it holds this peer's records, even in a later check or in a check of its own. */
  isReceived(): boolean;
  /** Returns those of the peers that no linked member has seen hold this peer's records, and asks about them at the next `wake`. */
  unconfirmedOf(peers: readonly PeerId[]): PeerId[];
}

type WantedKey = [kind: string, owner: OwnerId, id: string];

/** One comparison with a member. It consists of rounds, each of which is a ping and its pong. Instants are monotonic. */
interface Comparison {
  /** The latest check that began before this comparison. */
  readonly check: number;
  readonly startedAt: Millis;
  /**
   * The buckets that are not settled. Once the member has listed a bucket, it has the keys that differed then, with the
   * higher of both versions.
   */
  readonly open: Map<number, Map<RecordKey, number> | undefined>;
  /** The nonce of the unanswered ping. */
  nonce?: string | undefined;
  nextRoundAt: Millis;
  /** The first round compares only the hashes of the groups, which are usually equal. */
  isFirstRound: boolean;
  /** From the member's first answer, so that the comparison covers all that the member held then. */
  status?: SyncStatus;
}

interface Progress {
  /** The latest check that the member has passed. */
  passed: number;
  /** The member's status in that check. */
  status: SyncStatus;
  comparison?: Comparison | undefined;
  /** True if the member's pongs have no listings, so that only equal hashes settle a comparison. */
  hasOnlyHashes?: boolean;
  /** True once the member has said that it is leaving. */
  isLeaving?: boolean | undefined;
}

/** Runs the checks of a node. Checks that overlap share their comparisons. */
export class SyncChecks {
  readonly #state: NodeState;
  readonly #heartbeats: () => Heartbeats;
  readonly #flowControl: () => FlowControl;
  readonly #progress = new PerLink((): Progress => ({ passed: 0, status: {} }));
  readonly #status: () => SyncStatus;
  readonly #distant: DistantHolders;
  #checks = 0;
  /** The latest check whose records a member is known to hold. */
  #received = 0;

  constructor(
    state: NodeState,
    heartbeats: () => Heartbeats,
    flowControl: () => FlowControl,
    status = (): SyncStatus => ({}),
  ) {
    this.#status = status;
    this.#distant = new DistantHolders(state);
    this.#state = state;
    this.#heartbeats = heartbeats;
    this.#flowControl = flowControl;
  }

  get hasBacklog(): boolean {
    return this.#state.links.inUse().some((link) => this.#flowControl().isBusy(link));
  }

  begin(): SyncCheck {
    const state = this.#state;
    const check = ++this.#checks;
    const members = () => state.links.inUse().filter((link) => link.heartbeat && state.isMember(link.peer));
    const holders = new Set<string>();
    return {
      hasPassed: () => {
        const linked = members();
        const waiting = linked.filter((link) => this.#progress.of(link).passed < check);
        for (const link of waiting) state.timers.set(`${link.id} compare`, 0, () => this.#ask(link));
        return linked.length > 0 && waiting.length === 0;
      },
      statuses: () =>
        members()
          .map((link) => this.#progress.of(link))
          .flatMap(({ passed, status }) => (passed >= check ? status : [])),
      isReceived: () => this.#received >= check,
      unconfirmedOf: (peers) => {
        const unconfirmed = peers.filter((peer) => !holders.has(peer));
        for (const link of members()) this.#distant.ask(link, unconfirmed, holders);
        return unconfirmed;
      },
    };
  }

  /** Returns the fields that the pong adds if a member's ping asks for a comparison. */
  answer(link: Link, ping: unknown): object | undefined {
    if (!this.#state.isMember(link.peer)) return undefined;
    if (!hasShape(questionShape, ping)) return this.#distant.answer(ping);
    const rangesOf = this.#ranges();
    const same: number[] = [];
    const split: number[] = [];
    const listed: [number, Shaped<typeof listingShape>][] = [];
    let room = MOST_LISTED;
    for (const [bucket, hash] of ping.compare) {
      const ranges = rangesOf(bucket);
      const range = rangeNumbered(bucket);
      if (hash === ranges.hashOf(range)) same.push(bucket);
      else if (ping.can_split && hash !== ranges.emptyHash && ranges.isLarge(range)) split.push(bucket);
      else if (room > 0) {
        const entries = ranges.entriesIn(range);
        room -= entries.length;
        if (room >= 0) listed.push([bucket, entries.map((entry) => [entry.key, entry.record.version, hashOf(entry)])]);
      }
    }
    const hashes = ping.hashes && this.#state.registry.hashes;
    const holdsAll = hashes
      ? hashes.others === ping.hashes?.others
      : new Set(same.filter((bucket) => bucket < BUCKETS)).size === BUCKETS;
    this.#progress.of(link).isLeaving ||= ping.is_leaving;
    if (holdsAll && this.#isHeir(link, ping.is_leaving)) this.#received = this.#checks;
    return { same, split, listed, ...(hashes && { hashes }), ...this.#status() };
  }

  /** Equal hashes show that the member holds this peer's records, without any check. */
  handleHeartbeat(link: Link, { hashes }: MessageOf<"heartbeat">): void {
    const holdsAll = hashes.others === this.#state.registry.hashes.others && this.#state.isMember(link.peer);
    if (holdsAll && this.#isHeir(link, this.#progress.of(link).isLeaving)) this.#received = this.#checks;
  }

  /** True if the pong ends a comparison. */
  handlePong(link: Link, pong: MessageOf<"pong">): boolean {
    this.#distant.handlePong(link, pong);
    const { registry, now } = this.#state;
    const progress = this.#progress.of(link);
    const { comparison } = progress;
    if (comparison?.nonce !== pong.nonce) return false;
    const { open, startedAt } = comparison;
    progress.hasOnlyHashes = !hasShape(answerShape, pong);
    const { catching_up, is_leaving }: SyncStatus = hasShape(statusShape, pong) ? pong : {};
    if (!progress.hasOnlyHashes) comparison.status ??= { catching_up };
    const { others, peers } = registry.hashes;
    if (pong.hashes?.others === others && pong.hashes.peers === peers) open.clear();
    else if (hasShape(answerShape, pong)) this.#settle(link, open, pong);
    comparison.nonce = undefined;
    comparison.isFirstRound = false;
    // Slow down during a long transfer, because each round hashes the buckets that have changed.
    comparison.nextRoundAt = now.monotonic + Math.min(SECOND_MS, (now.monotonic - startedAt) / 4);
    if (open.size > 0) return false;
    progress.passed = comparison.check;
    progress.status = { ...comparison.status, is_leaving };
    if (this.#isHeir(link, is_leaving)) this.#received = Math.max(this.#received, comparison.check);
    progress.comparison = undefined;
    return true;
  }

  /** A member that is leaving keeps no records. That does not matter if the cluster has no third member. */
  #isHeir({ peer }: Link, isLeaving = false): boolean {
    const state = this.#state;
    const isThird = (other: PeerId) => other !== peer && other !== state.self && state.isMember(other);
    return !isLeaving || ![...state.authority.admitted().keys()].some(isThird);
  }

  #ask(link: Link): void {
    const { outbox, now, registry } = this.#state;
    const progress = this.#progress.of(link);
    if (progress.passed === this.#checks) return;
    progress.comparison ??= {
      check: this.#checks,
      startedAt: now.monotonic,
      open: new Map(Array.from({ length: COMPARED }, (_, bucket) => [bucket, undefined])),
      nextRoundAt: 0,
      isFirstRound: true,
    };
    const { comparison } = progress;
    if (comparison.nonce !== undefined || now.monotonic < comparison.nextRoundAt) return;
    comparison.nonce = this.#state.randomText();
    // The pong that follows a heartbeat has the member's hashes, even if they have not changed.
    if (progress.hasOnlyHashes) this.#heartbeats().send(link);
    const rangesOf = this.#ranges();
    const asked = comparison.isFirstRound ? [] : [...comparison.open.keys()].slice(0, MOST_ASKED);
    const compare = asked.map((bucket) => [bucket, rangesOf(bucket).hashOf(rangeNumbered(bucket))]);
    const ping = { type: "ping" as const, nonce: comparison.nonce, compare, can_split: true, ...this.#status() };
    outbox.send(link.id, { ...ping, ...(comparison.isFirstRound && { hashes: registry.hashes }) });
  }

  /** Closes the buckets that are settled, and requests or offers the records that keep the other buckets open. */
  #settle(link: Link, open: Comparison["open"], { same, split = [], listed }: Shaped<typeof answerShape>): void {
    const { registry, outbox } = this.#state;
    const wanted: WantedKey[] = [];
    const offered: RegistryEntry[] = [];
    for (const bucket of same) open.delete(bucket);
    for (const bucket of split)
      if (open.delete(bucket)) for (const part of partsNumbered(bucket)) open.set(part, undefined);
    const rangesOf = this.#ranges();
    for (const [bucket, listing] of listed) {
      if (!open.has(bucket) || wanted.length + offered.length >= MOST_LISTED) continue;
      const theirs = new Map(listing.map(([key, version, hash]) => [key, { version, hash }]));
      const earlier = open.get(bucket);
      const keys =
        earlier?.keys() ??
        new Set([
          ...theirs.keys(),
          ...rangesOf(bucket)
            .entriesIn(rangeNumbered(bucket))
            .map(({ key }) => key),
        ]);
      const differing = new Map<RecordKey, number>();
      for (const key of keys) {
        const own = registry.entry(key);
        const { version = 0, hash } = theirs.get(key) ?? {};
        if (hash === (own && hashOf(own))) continue;
        const ownVersion = own?.record.version ?? 0;
        const target = earlier?.get(key) ?? Math.max(version, ownVersion);
        // Both sides have reached the target, and differ only in a later write.
        if (version !== ownVersion && Math.min(version, ownVersion) >= target) continue;
        if (earlier !== undefined && this.#isOfDeparted(key, own !== undefined, hash !== undefined)) continue;
        if (earlier !== undefined && this.#isExpiredAtEither(link, key, target)) continue;
        differing.set(key, target);
        if (own !== undefined && ownVersion > version) offered.push(own);
        else wanted.push(key.split("|") as WantedKey);
      }
      if (differing.size === 0) open.delete(bucket);
      else open.set(bucket, differing);
    }
    if (wanted.length > 0) outbox.send(link.id, { type: "want", keys: wanted });
    sendOffer(outbox, link, offered);
  }

  /** True if only one side has the record, because its owner's lease has lapsed on the other side. It will lapse on both. */
  #isOfDeparted(key: RecordKey, isHere: boolean, isThere: boolean): boolean {
    const { registry, links, hooks, self } = this.#state;
    const owner = key.split("|")[1] as PeerId;
    if (isHere === isThere || owner === self || links.to(owner) !== undefined) return false;
    return isHere ? registry.get("lease", owner, owner) !== undefined : hooks.fleet?.hasLapsed(owner) === true;
  }

  /** True if one side's clock takes the record for expired. If the clocks are far apart, only the other side holds it. */
  #isExpiredAtEither(link: Link, key: RecordKey, version: number): boolean {
    const state = this.#state;
    const [kind = ""] = key.split("|");
    const isDurable = state.kinds.has(kind) ? state.kinds.get(kind)?.retention === "durable" : kind.endsWith("!");
    return !isDurable && isExpired({ version }, state.now.wall + Math.max(0, state.skewMsOf(link) ?? 0));
  }

  #ranges(): (bucket: number) => Ranges {
    const others = new Ranges(this.#state, "others");
    const peers = new Ranges(this.#state, "peers");
    return (bucket) => (bucket % COMPARED < BUCKETS ? others : peers);
  }
}

function partsNumbered(number: number): number[] {
  const first = 16 * Math.floor(number / COMPARED) + 1;
  return Array.from({ length: 16 }, (_, digit) => (first + digit) * COMPARED + (number % COMPARED));
}

function rangeNumbered(number: number): string {
  let digits = "";
  for (let part = Math.floor(number / COMPARED); part > 0; part = Math.floor((part - 1) / 16))
    digits = ((part - 1) % 16).toString(16) + digits;
  return rangeOfBucket(number % BUCKETS) + digits;
}

function hashOf({ hash }: RegistryEntry): string {
  return shortHashOf(hash);
}
