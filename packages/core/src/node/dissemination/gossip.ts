import * as LIMITS from "../../base/limits.ts";
import { TokenBucket } from "../../base/pacing.ts";
import type { MessageOf } from "../../gossip/message.ts";
import { compareVersions } from "../../registry/merge.ts";
import type { SignedRecord } from "../../registry/record.ts";
import { isTombstone, type RecordKey, recordKey } from "../../registry/record.ts";
import type { RegistryEntry } from "../../registry/registry.ts";
import type { FlowControl } from "../connections/flow-control.ts";
import type { LinkId } from "../contract/input.ts";
import type { ReachabilityReports } from "../failure-detection/reachability-reports.ts";
import type { Link } from "../state/link.ts";
import type { NodeState } from "../state/state.ts";
import type { Heartbeats } from "./heartbeats.ts";
import { sendOffer } from "./offer.ts";

/**
 * Forwards new records as Plumtree does: in full to a few neighbours (eager push), and shortly afterwards by key and
 * version to the others (lazy push), which request the records that they lack. Unlike Plumtree, it picks the eager
 * neighbours at random each time, so there is no tree to repair.
 * In a fleet, nodes know their neighbours' links. A writer pushes to all its neighbours, and one of them relays to each node
 * beyond, as the multipoint relays of OLSR do (RFC 3626).
 * Source: Leitão, Pereira, Rodrigues, "Epidemic Broadcast Trees" (SRDS 2007).
 */
export class Gossip {
  readonly #state: NodeState;
  readonly #flowControl: FlowControl;
  readonly #heartbeats: Heartbeats;
  readonly #reports: ReachabilityReports;
  /** The new records, with the links whose peers are known to hold them. */
  readonly #holdersByKey = new Map<RecordKey, Set<LinkId | undefined>>();
  /** The new records that wait for the next push, and the urgent records among them. */
  readonly #unpushed = new Set<RecordKey>();
  readonly #urgent = new Set<RecordKey>();
  /** The new records that came straight from their writers, by the writer's link. */
  readonly #toRelay = new Map<Link, RecordKey[]>();
  readonly #frames = new TokenBucket(LIMITS.burstRecords, 1 / LIMITS.burstFrameEveryMs);

  constructor(state: NodeState, flowControl: FlowControl, heartbeats: Heartbeats, reports: ReachabilityReports) {
    this.#reports = reports;
    this.#state = state;
    this.#flowControl = flowControl;
    this.#heartbeats = heartbeats;
  }

  /** Queues a record that became current. `from` is the link on which it arrived, if any. */
  add({ key, record }: RegistryEntry, from: LinkId | undefined, isUrgent: boolean): void {
    const link = from === undefined ? undefined : this.#state.links.get(from);
    // A newcomer's lease and address must also reach the members that it has yet to meet. Its data must not overtake them.
    const isNewcomer = this.#holdersByKey.has(recordKey({ kind: "peer", owner: record.owner, id: record.owner }));
    const isData = record.kind.startsWith("app.") && !isNewcomer;
    if (link?.peer === record.owner && isData && this.#reports.neighboursOf(link)?.size) {
      const keys = this.#toRelay.get(link) ?? [];
      this.#toRelay.set(link, keys);
      keys.push(key);
      return;
    }
    this.#holdersByKey.set(key, new Set([from]));
    this.#unpushed.add(key);
    if (isUrgent) this.#urgent.add(key);
  }

  /**
   * Forwards the new records. The first records are sent at once. Records that follow within a tenth of a second are
   * batched, unless they are urgent.
   */
  spread(): void {
    for (const [writer, keys] of this.#toRelay) this.#relay(writer, keys);
    this.#toRelay.clear();
    const { timers } = this.#state;
    if (this.#isInBurst()) timers.setSooner("push", LIMITS.burstFrameEveryMs, () => this.#push());
    else if (this.#urgent.size > 0 || !timers.has("push")) this.#push();
  }

  /** Each frame costs a system call and a cipher at each reader, so an application's quick writes share their frames. */
  #isInBurst(): boolean {
    const { hooks, now } = this.#state;
    if (hooks.fleet === undefined || this.#urgent.size === 0) return false;
    return [...this.#urgent].every((key) => key.startsWith("app.")) && !this.#frames.take(1, now.monotonic);
  }

  /** Compares with a few neighbours, because the lost peer may have sent its last records to only some nodes. */
  unlinked(lost: Link): void {
    if (!this.#reports.neighboursOf(lost)?.size) return;
    for (const link of this.#state.someOf(this.#state.links.inUse(), 2)) this.#heartbeats.sendSoon(link);
  }

  /** Notes that the other side of a link holds the current version of a record. */
  heldBy(link: LinkId, key: RecordKey): void {
    this.#holdersByKey.get(key)?.add(link);
  }

  handleOffer(link: Link, { entries }: MessageOf<"offer">): void {
    const missing = entries.flatMap(([kind, owner, id, version]) => {
      const key = recordKey({ kind, owner, id });
      const held = this.#state.registry.entry(key)?.record;
      if (held?.version === version) this.heldBy(link.id, key);
      const isBetter = held === undefined || (!isTombstone(held) && this.#mayBeat(version, held));
      return isBetter ? [[kind, owner, id] as const] : [];
    });
    if (missing.length > 0) this.#state.outbox.send(link.id, { type: "want", keys: missing });
  }

  handleWant(link: Link, { keys }: MessageOf<"want">): void {
    const wanted = new Set(keys.map(([kind, owner, id]) => recordKey({ kind, owner, id })));
    this.#flowControl.pushMissing(
      link,
      [...wanted].flatMap((key) => this.#state.registry.entry(key) ?? []),
    );
  }

  #mayBeat(version: number, held: SignedRecord): boolean {
    const { kinds, unknownKinds } = this.#state;
    // An operator's first version stands, unless the kind has an order of its own.
    const isOrdered = (kinds.get(held.kind) ?? unknownKinds).compare !== undefined;
    return (isOrdered && version > held.version) || compareVersions({ owner: held.owner, version }, held) > 0;
  }

  /** Of the nodes between the writer and a node that it does not reach, the one with the lowest id relays. */
  #relay(writer: Link, keys: readonly RecordKey[]): void {
    const { links, registry, self } = this.#state;
    const reached = this.#reports.neighboursOf(writer);
    for (const link of links.inUse()) {
      const beside = this.#reports.neighboursOf(link) ?? new Set<string>();
      if (link.peer === writer.peer || (beside.has(writer.peer) && reached?.has(link.peer))) continue;
      if (!this.#heartbeats.hasBegun(link) || [...beside].some((peer) => peer < self && reached?.has(peer))) continue;
      this.#flowControl.push(
        link,
        keys.flatMap((key) => registry.entry(key) ?? []),
      );
    }
  }

  #push(): void {
    const {
      timers,
      links,
      hooks: { fleet },
    } = this.#state;
    if (this.#unpushed.size === 0) return;
    // Include a peer whose membership has just ended, so that it learns of this before its link is closed.
    const members = links.inUse().filter((link) => this.#heartbeats.hasBegun(link));
    for (const link of fleet ? members : []) this.#flowControl.push(link, this.#unknownTo(link, this.#urgent));
    // A fleet only offers a burst that is not its own.
    const isBurst = fleet && this.#unpushed.size > LIMITS.burstRecords;
    for (const link of isBurst ? [] : this.#state.someOf(members, LIMITS.pushLinks))
      this.#flowControl.push(link, this.#unknownTo(link, this.#unpushed));
    this.#unpushed.clear();
    this.#urgent.clear();
    timers.set("push", LIMITS.pushEveryMs, () => this.#push());
    // The random delay keeps the two ends of a link from offering each other the same records at once.
    const offerAfterMs = LIMITS.offerAfterMs * (0.5 + this.#state.random() / 2);
    timers.setSooner("offer", offerAfterMs, () => this.#offerPushed());
  }

  #offerPushed(): void {
    const pushed = [...this.#holdersByKey.keys()].filter((key) => !this.#unpushed.has(key));
    for (const link of this.#state.links.inUse())
      if (this.#state.isMember(link.peer)) sendOffer(this.#state.outbox, link, this.#unknownTo(link, pushed));
    for (const key of pushed) this.#holdersByKey.delete(key);
  }

  /** Returns the records that the other side of a link is not known to hold, and marks them as held there. */
  #unknownTo(link: Link, keys: Iterable<RecordKey>): RegistryEntry[] {
    return [...keys].flatMap((key) => {
      if (this.#holdersByKey.get(key)?.has(link.id)) return [];
      this.heldBy(link.id, key);
      return this.#state.registry.entry(key) ?? [];
    });
  }
}
