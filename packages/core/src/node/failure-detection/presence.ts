/** Tells an application which members are running, from the link state that each linked member announces. */
import * as LIMITS from "../../base/limits.ts";
import type { Rejection } from "../../base/rejection.ts";
import type { Millis } from "../../base/time.ts";
import { hasShape } from "../../encoding/shape.ts";
import type { PeerId } from "../../identity/id.ts";
import { connectivityShape } from "../../kinds/connectivity.ts";
import { checkRecordShape, isTombstone } from "../../registry/record.ts";
import type { LinkId } from "../contract/input.ts";
import { type Link, PerLink } from "../state/link.ts";
import type { SerializedRecord } from "../state/outbox.ts";
import type { NodeState } from "../state/state.ts";
import { type ReachabilityEvents, ReachabilityReports } from "./reachability-reports.ts";
import { WidePresence } from "./wide-presence.ts";

const TIMER = "presence";
/** Links often open or close in groups, which one report can announce together. */
const ANNOUNCED_AFTER_MS = 50;

/** The reports that the two sides of a link have exchanged. */
interface Exchange {
  hasBegun: boolean;
  /** The version of the other side's latest report, and the peers with which that report names a link. */
  version: number;
  reached: ReadonlySet<string>;
}

/**
 * Tells the linked members at once when this node's links change. A peer's `reachedBy` counts only this node and the
 * linked members, so a member's report expires with its link.
 */
export class Presence extends ReachabilityReports {
  readonly #state: NodeState;
  readonly #exchange = new PerLink((): Exchange => ({ hasBegun: false, version: 0, reached: new Set() }));
  readonly #wide: WidePresence;
  /** When this peer last issued a report. Monotonic. */
  #issuedAt: Millis = Number.NEGATIVE_INFINITY;

  constructor(state: NodeState, events: ReachabilityEvents) {
    super(state, events);
    this.#state = state;
    this.#wide = new WidePresence(state, (link) => this.#exchange.of(link).hasBegun);
  }

  override about(peer: PeerId): ReturnType<ReachabilityReports["about"]> {
    const isReported = (link: Link) => this.#exchange.of(link).reached.has(peer) || this.#wide.reaches(link, peer);
    const reaches = (link: Link) => link.peer === peer || (isReported(link) && this.#state.isMember(link.peer));
    return { ...super.about(peer), reachedBy: this.#state.links.inUse().filter(reaches).length };
  }

  override neighboursOf(link: Link): ReadonlySet<string> {
    return this.#exchange.of(link).reached;
  }

  override receive(value: unknown, from: LinkId): Rejection | undefined {
    const link = this.#state.links.get(from);
    if (link !== undefined && this.#wide.receive(value, link)) return undefined;
    if (link !== undefined) this.#keep(value, link);
    return super.receive(value, from);
  }

  override unlinked(peer: PeerId): void {
    super.unlinked(peer);
    this.#wide.sendSoon();
    this.#announceSoon();
  }

  override forHeartbeat(link: Link): SerializedRecord[] {
    const records = super.forHeartbeat(link);
    const exchange = this.#exchange.of(link);
    if (!exchange.hasBegun) this.#announceSoon();
    exchange.hasBegun = true;
    this.#wide.sendSoon();
    return records;
  }

  protected override issue(): void {
    super.issue();
    this.#issuedAt = this.#state.now.monotonic;
  }

  /**
   * Keeps the other side's own report, which the link authenticates. That side sends each report once, so keep it even
   * if it follows the last report too soon, or arrives before its owner's admission.
   */
  #keep(value: unknown, link: Link): void {
    const shaped = checkRecordShape(value);
    if (!shaped.ok) return;
    const record = shaped.value;
    const exchange = this.#exchange.of(link);
    if (record.owner !== link.peer || record.version <= exchange.version) return;
    if (isTombstone(record) || !hasShape(connectivityShape, record.body)) return;
    exchange.version = record.version;
    exchange.reached = new Set(record.body.peers.filter(({ reachable }) => reachable).map(({ peer_id }) => peer_id));
  }

  #announceSoon(): void {
    const { now, timers } = this.#state;
    // The failure detector of a receiver drops a report that follows the last report too soon.
    const pauseMs = this.#issuedAt + 2 * LIMITS.connectivityEveryMs - now.monotonic;
    timers.setSooner(TIMER, Math.max(ANNOUNCED_AFTER_MS, pauseMs), () => this.#announce());
  }

  #announce(): void {
    const { links, outbox } = this.#state;
    const begun = links.inUse().filter((link) => this.#exchange.of(link).hasBegun);
    if (begun.length === 0) return;
    this.issue();
    for (const link of begun) outbox.sendRecords(link.id, this.forHeartbeat(link));
  }
}
