import { groupBy } from "../base/collections.ts";
import { rejectionOf } from "../base/rejection.ts";
import { isId, type OwnerId, type PeerId } from "../identity/id.ts";
import type { SignedRecord } from "../registry/record.ts";
import type { RegistryEntry } from "../registry/registry.ts";
import { isDurable } from "../registry/retention.ts";
import type { Authority } from "../trust/authority.ts";
import type { ActiveView } from "./connections/active-view.ts";
import type { Dialer } from "./connections/dialer.ts";
import type { LinkLifecycle } from "./connections/link-lifecycle.ts";
import type { Authored, LinkId } from "./contract/input.ts";
import type { Gossip } from "./dissemination/gossip.ts";
import type { Heartbeats } from "./dissemination/heartbeats.ts";
import type { FailureDetector } from "./failure-detection/failure-detector.ts";
import type { ReachabilityReports } from "./failure-detection/reachability-reports.ts";
import { declaresMetered, type NodeState, touchesTrust } from "./state/state.ts";

interface Parts {
  readonly links: LinkLifecycle;
  readonly activeView: ActiveView;
  readonly dialer: Dialer;
  readonly heartbeats: Heartbeats;
  readonly gossip: Gossip;
  readonly failureDetector: FailureDetector;
  readonly reports: ReachabilityReports;
}

interface Applied {
  readonly record: SignedRecord;
  /** The peer that sent the record. Undefined for a local write. */
  readonly from: PeerId | undefined;
}

/**
 * Acts on the records that one input applied: forwards them, greets new members, and disconnects peers whose membership
 * has ended.
 */
export class AfterApply {
  readonly #state: NodeState;
  readonly #parts: Parts;
  readonly #ended: Set<PeerId>;
  #applied: Applied[] = [];
  #trustChanges = 0;

  constructor(state: NodeState, parts: Parts) {
    this.#state = state;
    this.#parts = parts;
    this.#ended = new Set([...state.authority.admitted()].filter((peer) => !state.isMember(peer)));
    state.byPeer.push(this.#ended);
    // A revocation may have been stored without the removal of its peer's records.
    for (const peer of this.#ended) if (peer !== state.self) this.#dropUnheld(peer, state.authority);
  }

  add(entry: RegistryEntry, from: LinkId | undefined): void {
    const { record } = entry;
    this.#applied.push({ record, from: from === undefined ? undefined : this.#state.links.get(from)?.peer });
    this.#parts.gossip.add(entry, from, isUrgent(record, from));
  }

  /** To be called at the end of each input. */
  run({ hasMore }: Authored): void {
    const records = this.#applied.map(({ record }) => record);
    const isTrustChanged = this.#state.trustChanges !== this.#trustChanges || records.some(touchesTrust);
    this.#trustChanges = this.#state.trustChanges;
    if (!hasMore) this.#parts.gossip.spread();
    if (isTrustChanged) {
      this.#greetNewMembers();
      this.#endPeers();
      this.#state.hooks.fleet?.forgetStrangers();
      this.#parts.activeView.membersChanged();
      this.#parts.reports.membersChanged();
    }
    if (records.some(declaresMetered)) this.#parts.activeView.reachabilityChanged();
    if (records.length > 0) this.#parts.failureDetector.recordsChanged();
    for (const { owner } of records) if (isId("peer", owner)) this.#parts.dialer.changed(owner);
    this.#notify();
    if (!this.#state.isTakingPart())
      for (const link of this.#state.links.all()) this.#parts.links.end(link, rejectionOf("peer_left"));
  }

  /** Greets guests that have just become members: they have not received a heartbeat yet. */
  #greetNewMembers(): void {
    const { links, now } = this.#state;
    for (const link of links.inUse()) {
      if (this.#parts.heartbeats.hasBegun(link) || !this.#state.isMember(link.peer)) continue;
      this.#state.updateBook(link.peer, {
        reachability: "connected",
        lastHandshakeAt: now.wall,
        lastSeenAt: now.wall,
      });
      this.#state.hooks.fleet?.greet(link);
      this.#parts.heartbeats.send(link);
    }
  }

  #endPeers(): void {
    const { authority, registry, links, outbox, self } = this.#state;
    for (const peer of authority.admitted()) {
      const how = authority.standingOf(peer);
      if (how === undefined || how === "member") this.#ended.delete(peer);
      else if (!this.#ended.has(peer)) {
        this.#ended.add(peer);
        this.#parts.dialer.ended(peer);
        const ending = authority.endingOf(peer);
        outbox.notify({ type: "peer_ended", peer, how, ...(ending && { ending }) });
      }
    }
    for (const link of links.inUse()) {
      const standing = this.#state.standingOf(link.peer);
      if (this.#parts.heartbeats.hasBegun(link) && standing !== "member")
        this.#parts.links.end(link, rejectionOf("peer_ended", standing ?? "not admitted"));
    }
    for (const owner of [...registry.owners()])
      if (owner !== self && !authority.isUnbounded(owner)) this.#dropUnheld(owner, authority);
  }

  #dropUnheld(owner: OwnerId, authority: Authority): void {
    const { registry, kinds } = this.#state;
    for (const { key, record } of registry.ofOwner(owner))
      if (authority.isHeld(record, isDurable(kinds.get(record.kind), record)) !== true) registry.drop(key);
  }

  #notify(): void {
    for (const [from, applied] of groupBy(this.#applied, (one) => one.from)) {
      const records = applied.map(({ record }) => record);
      this.#state.outbox.notify({
        type: "applied",
        records,
        dropped: [],
        ...(from && { from }),
      });
    }
    this.#applied = [];
  }
}

/**
 * True for records that are forwarded without delay. This peer's own writes are urgent, so that a caller finds them on
 * other peers at once. Records that affect trust are urgent, so that a removed peer learns the reason before its link
 * closes. Admissions wait, because they come in bursts.
 */
function isUrgent(record: SignedRecord, from: LinkId | undefined): boolean {
  return record.kind !== "admission" && (from === undefined || touchesTrust(record));
}
