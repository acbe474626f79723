import { keepLatest, median } from "../../base/collections.ts";
import * as LIMITS from "../../base/limits.ts";
import { type Rejection, rejectionOf } from "../../base/rejection.ts";
import { err, ok, type Result } from "../../base/result.ts";
import { type Millis, rfc3339FromMs } from "../../base/time.ts";
import { signedBytes } from "../../crypto/signed.ts";
import type { JsonObject } from "../../encoding/json.ts";
import {
  issueRecord,
  isTombstone,
  type LiveRecord,
  nextVersion,
  type RecordContent,
  type SignedRecord,
  versionAt,
} from "../../registry/record.ts";
import { isAhead, isDurable, isExpired, renewAt } from "../../registry/retention.ts";
import { checkLicensed, checkServiceLimit } from "../membership/licensing.ts";
import type { NodeState } from "../state/state.ts";
import type { Apply } from "./apply.ts";
import { limitOf } from "./quota.ts";

/** Writes, deletes and renews this peer's own records. */
export class OwnRecords {
  readonly #state: NodeState;
  readonly #apply: Apply;
  /** The latest few thousand signatures of this run. A record with another one was written by a duplicate. */
  readonly #signatures = new Set<string>();
  /** The highest version of an own record that the disk held at the start. */
  readonly #highestStored: number;
  /**
   * When this peer begins to write. After a start it first learns which of its records other members hold, since its
   * disk may be a restored one. 0 once that is done. Monotonic.
   */
  #writesFrom: Millis;

  constructor(state: NodeState, apply: Apply) {
    this.#state = state;
    this.#apply = apply;
    this.#highestStored = Math.max(0, ...state.registry.ofOwner(state.self).map(({ record }) => record.version));
    const mayLackOwn = state.hasOtherMembers();
    this.#writesFrom = mayLackOwn && !state.writesAtOnce ? state.startedAt.monotonic + LIMITS.initialSyncMs : 0;
    // After a long absence only outdated records say where the other members are. So they stay until the initial sync ends.
    this.#maintainAfter(mayLackOwn ? LIMITS.initialSyncMs : 0);
  }

  /** When this peer begins to accept writes, by the wall clock; 0 once it has. */
  get writesFrom(): Millis {
    return this.#writesFrom === 0 ? 0 : this.#state.wallTimeOf(this.#writesFrom);
  }

  write(kind: string, id: string, body: JsonObject): Result<SignedRecord> {
    const { kinds, registry, self, cluster } = this.#state;
    const definition = kinds.get(kind);
    if (definition === undefined) return err("write_refused", `${kind} is not a known kind of record`);
    if (definition.writer === "operator")
      return err("write_refused", `${kind} records are decisions: an operator signs them`);
    if (definition.retention === "ephemeral")
      return err("write_refused", `${kind} records are written by the node itself`);
    const content = kind === "peer" ? { ...body, cluster_id: cluster } : body;
    const complaint = definition.checkId(id, self) ?? definition.checkBody(content, self);
    if (complaint !== undefined) return err("write_refused", `${kind} ${id}: ${complaint}`);
    const open = this.#checkOpen(kind);
    if (!open.ok) return open;
    const held = registry.get(kind, self, id);
    if (held !== undefined && isTombstone(held))
      return err("write_refused", `${kind} ${id} was deleted, and a deleted id cannot be used again`);
    if (held === undefined && registry.countOf(kind, self, false) >= definition.limitPerOwner)
      return err("record_quota", `${kind}: ${definition.limitPerOwner}`);
    const quota = kind === "service" && held === undefined ? checkServiceLimit(this.#state) : ok(undefined);
    if (!quota.ok) return quota;
    return this.#issue(kind, id, { body: content });
  }

  delete(kind: string, id: string): Result<SignedRecord> {
    const { kinds, registry, self } = this.#state;
    const open = this.#checkOpen(kind);
    if (!open.ok) return open;
    const held = registry.get(kind, self, id);
    if (held === undefined || isTombstone(held))
      return err("write_refused", `${kind} ${id} is not a live record of this peer`);
    if (kinds.get(kind)?.isDeletable === false) return err("record_not_deletable", kind);
    const limit = limitOf(kinds.get(kind) ?? this.#state.unknownKinds, true);
    if (registry.countOf(kind, self, true) >= limit)
      return err("record_quota", `${kind}: ${limit} were deleted in the last 30 days`);
    return this.#issue(kind, id, { deleted: true });
  }

  /** The peer's own live `peer` record. */
  peerRecord(): LiveRecord | undefined {
    const record = this.#state.registry.get("peer", this.#state.self, this.#state.self);
    return record === undefined || isTombstone(record) ? undefined : record;
  }

  /** Checks a valid record in this peer's name that another peer sent. */
  received(record: SignedRecord): Rejection | undefined {
    if (versionAt(record.version) < this.#state.startedAt.wall) return undefined;
    if (!this.#signatures.has(record.signature)) {
      // Another host writes in this peer's name right now. The record counts, as it does at every other peer.
      this.#state.outbox.notify({ type: "duplicate_identity", record });
      return undefined;
    }
    if (isTombstone(record)) return undefined;
    // This run wrote the record while the clock was wrong. Its later writes need a higher version.
    const held = this.#state.registry.get(record.kind, this.#state.self, record.id);
    if (held !== undefined && !isTombstone(held) && held.version <= record.version)
      this.#issue(record.kind, record.id, { body: held.body }, record.version);
    return rejectionOf("record_superseded");
  }

  /**
   * Handles an own record that came back from another peer. If it is newer than all stored ones, the disk was restored.
   * This peer then drops its expired records: it may have deleted them, and those tombstones have expired, too.
   */
  recovered({ version }: SignedRecord): void {
    if (version <= this.#highestStored) return;
    const { registry, kinds, self, now } = this.#state;
    for (const { key, record } of registry.ofOwner(self))
      if (!isTombstone(record) && !isDurable(kinds.get(record.kind), record) && isExpired(record, now.wall))
        registry.drop(key);
  }

  /**
   * A member has sent its hashes. Equal ones mean that this peer has all its own records. Otherwise they come within two
   * round trips.
   */
  compared(areEqual: boolean): void {
    const soon = this.#state.now.monotonic + LIMITS.antiEntropyMs;
    this.#writesFrom = areEqual ? 0 : Math.min(this.#writesFrom, soon);
  }

  #maintainAfter(delayMs: number): void {
    this.#state.timers.set("own records", delayMs, () => {
      this.#prune();
      this.#renew();
      this.#maintainAfter(LIMITS.maintainedEveryMs);
    });
  }

  /** Renews the records that are due. */
  #renew(): void {
    const { registry, self, kinds, now } = this.#state;
    if (!this.#state.isTakingPart() || !this.#state.isMember(self)) return;
    const isRightClock = this.#clockTrust() === "agrees";
    for (const { record, bucket } of registry.ofOwner(self)) {
      if (isAhead(record, now.wall) && isRightClock) {
        // Written while the clock was ahead, so no other peer has accepted it. Write it again with the present time.
        this.#issue(record.kind, record.id, isTombstone(record) ? { deleted: true } : { body: record.body });
      } else if (!isTombstone(record) && !isDurable(kinds.get(record.kind), record)) {
        if (renewAt(record, bucket / 256) <= now.wall) this.#issue(record.kind, record.id, { body: record.body });
      }
    }
  }

  /** Drops expired records, except durable ones and own live ones. */
  #prune(): void {
    const { registry, kinds, self, now } = this.#state;
    // A wrong clock must not make this peer drop records that all others keep.
    if (this.#clockTrust() === "differs") return;
    for (const { key, record } of [...registry.all()]) {
      const isOwnLive = record.owner === self && !isTombstone(record);
      const isTooOld = !isDurable(kinds.get(record.kind), record) && isExpired(record, now.wall);
      // After the clock was corrected, some accepted records may be ahead of it.
      const isTooNew = record.owner !== self && isAhead(record, now.wall);
      if (!isOwnLive && (isTooOld || isTooNew)) registry.drop(key);
    }
  }

  /** Whether this clock is within ten minutes of the linked peers' median. `alone` if there is no linked peer. */
  #clockTrust(): "agrees" | "differs" | "alone" {
    const skewsMs = this.#state.skewsMs();
    if (skewsMs.length === 0) return "alone";
    return Math.abs(median(skewsMs)) <= LIMITS.versionAheadMs ? "agrees" : "differs";
  }

  /** Refuses a write that the license forbids, or that comes before this peer has recovered its own records. */
  #checkOpen(kind: string): Result<undefined> {
    if (this.#state.now.monotonic >= this.#writesFrom) this.#writesFrom = 0;
    else if (kind !== "peer") return err("not_merged_yet", `try again after ${rfc3339FromMs(this.writesFrom)}`);
    return checkLicensed(this.#state, kind);
  }

  /** Signs a record and makes it current. `above`: the version that it must exceed, if not the held one's. */
  #issue(kind: string, id: string, content: RecordContent, above?: number): Result<SignedRecord> {
    const { crypto, identity, registry, kinds, customerId, self, now } = this.#state;
    if (!this.#state.isTakingPart()) return err("peer_left");
    const { by, reason } = this.#state.authority.endingOf(self) ?? {};
    if (by !== undefined) return err("peer_revoked", `by ${by}${reason === "" ? "" : `: ${reason}`}`);
    const version = nextVersion(above ?? registry.get(kind, self, id)?.version, now.wall);
    let record: SignedRecord;
    try {
      record = issueRecord(crypto, identity, { kind, id, version, customerId }, content);
    } catch (error) {
      return err(
        "write_refused",
        `${kind} ${id}: ${error instanceof Error ? error.message : "it is not canonical JSON"}`,
      );
    }
    const bytes = signedBytes("record", record as unknown as JsonObject);
    const limit = kinds.get(kind)?.recordBytes ?? LIMITS.recordBytes;
    // Other peers would refuse a larger record, and only its owner would hold it.
    if (bytes.length > limit) return err("record_too_large", `${kind} ${id}: ${bytes.length} of ${limit} bytes`);
    this.#signatures.add(record.signature);
    keepLatest(this.#signatures, LIMITS.ownSignaturesKept);
    this.#apply.apply(record, crypto.sha256(bytes), undefined);
    return ok(record);
  }
}
