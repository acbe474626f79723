import type { Millis } from "../../base/time.ts";
import { SECOND_MS } from "../../base/time.ts";
import type { PeerId } from "../../identity/id.ts";
import { contentHash, recordKey, type SignedRecord, versionAt } from "../../registry/record.ts";
import type { Apply } from "../replication/apply.ts";
import type { NodeState } from "../state/state.ts";
import type { FormerPeers } from "./former-peers.ts";
import { leaseIn, leaseKind, signLease } from "./lease.ts";

/** A peer renews its lease when this share of it has passed. */
export const RENEWED_AFTER = 1 / 4;
/** The last lease of a peer that leaves. It lasts until the connected members have passed the news on. */
const FAREWELL_MS = 3 * SECOND_MS;
const TIMER = "leases";

/**
 * Renews this peer's lease, and drops the leases of other peers when they lapse. A lease travels with its age, and ages by
 * each holder's monotonic clock, so the wall clocks need not agree.
 */
export class Leases {
  readonly #state: NodeState;
  readonly #apply: Apply;
  readonly #former: FormerPeers;
  /** When each held lease began. Monotonic. */
  readonly #beganAt = new WeakMap<SignedRecord, Millis>();

  constructor(state: NodeState, apply: Apply, former: FormerPeers) {
    this.#state = state;
    this.#apply = apply;
    this.#former = former;
    for (const record of state.registry.live(leaseKind.name)) this.#begin(record);
    state.timers.set(TIMER, 0, () => this.#review());
  }

  /**
   * Schedules the review of a lease that has become current.
   * @param ageMs undefined if only the lease's date is known, as for a stored lease
   */
  watch(record: SignedRecord, ageMs: number | undefined): void {
    this.#begin(record, ageMs);
    this.#schedule(record);
  }

  ageMsOf(record: SignedRecord): number {
    return Math.round(this.#state.now.monotonic - (this.#beganAt.get(record) ?? 0));
  }

  #begin(record: SignedRecord, ageMs = this.#state.now.wall - versionAt(record.version)): void {
    this.#beganAt.set(record, this.#state.now.monotonic - Math.max(0, ageMs));
  }

  #schedule(record: SignedRecord): void {
    const delayMs = this.#dueAt(record) - this.#state.now.monotonic;
    this.#state.timers.setSooner(TIMER, Math.max(1, delayMs), () => this.#review());
  }

  /** Sends this peer's tombstone and its last lease on every link, even on a link that has a backlog. */
  sayFarewell(): void {
    const { registry, links, outbox, self } = this.#state;
    this.#renew(FAREWELL_MS);
    const entries = [leaseKind.name, "peer"].flatMap(
      (kind) => registry.entry(recordKey({ kind, owner: self, id: self })) ?? [],
    );
    for (const link of links.inUse()) if (this.#state.isMember(link.peer)) outbox.sendRecords(link.id, entries);
  }

  #review(): void {
    const { registry, now, self } = this.#state;
    const due = registry.live(leaseKind.name).filter((record) => this.#dueAt(record) <= now.monotonic);
    const lapsed = due.filter(({ owner }) => owner !== self);
    if (lapsed.length < due.length && this.#state.isMember(self)) this.#renew();
    for (const record of lapsed) this.#former.add(record);
    for (const record of lapsed) registry.drop(recordKey(record));
    if (lapsed.length > 0) this.#state.trustChanged();
    for (const record of registry.live(leaseKind.name))
      if (this.#state.standingOf(record.owner as PeerId) === "member" || record.owner !== self) this.#schedule(record);
  }

  /** When this peer's lease must be renewed, or another peer's lease lapses. */
  #dueAt(record: SignedRecord): number {
    const durationMs = leaseIn(record)?.durationMs ?? 0;
    return (this.#beganAt.get(record) ?? 0) + durationMs * (record.owner === this.#state.self ? RENEWED_AFTER : 1);
  }

  #renew(durationMs?: number): void {
    const { crypto, identity, registry, now, self } = this.#state;
    const held = registry.get(leaseKind.name, self, self);
    const lease = leaseIn(held);
    if (held === undefined || lease === undefined) return;
    const from = Math.max(now.wall, versionAt(held.version) + 1);
    const renewed = signLease(crypto, identity, lease.admission, { from, durationMs: durationMs ?? lease.durationMs });
    this.#apply.apply(renewed, contentHash(crypto, renewed), undefined);
  }
}
