import * as LIMITS from "../../base/limits.ts";
import { type Rejection, rejectionOf } from "../../base/rejection.ts";
import { err, ok, type Result } from "../../base/result.ts";
import { frozenCopy } from "../../base/snapshot.ts";
import { DAY_MS, type Millis, rfc3339FromMs } from "../../base/time.ts";
import { isJsonObject, type JsonObject } from "../../encoding/json.ts";
import type { RegistryEntry } from "../../registry/entry.ts";
import { compareByKind } from "../../registry/merge.ts";
import {
  checkRecordProof,
  contentHash,
  isTombstone,
  nextVersion,
  type RecordContent,
  type RecordKey,
  recordKey,
  type SignedRecord,
  versionAt,
} from "../../registry/record.ts";
import { isAhead, isDurable, isExpired, renewAt } from "../../registry/retention.ts";
import { signRecord } from "../../registry/validation.ts";
import type { Authored } from "../contract/input.ts";
import { checkLicensed, checkServiceLimit } from "../membership/licensing.ts";
import type { NodeState } from "../state/state.ts";
import type { Apply } from "./apply.ts";
import { limitOf } from "./quota.ts";

/** Writes, deletes and renews this peer's own records. */
export class OwnRecords {
  readonly #state: NodeState;
  readonly #apply: Apply;
  /** The versions of this peer's records that were on disk at startup. */
  readonly #storedVersionOf: (key: RecordKey) => number | undefined;
  /** The records that this run has written, and has not yet reissued to beat a record from an earlier run. */
  readonly #written = new Set<RecordKey>();
  /**
   * The date of this peer's latest record that was missing from the disk. The peer ran until then, so its disk is an
   * old copy.
   */
  #ranUntil: Millis = 0;
  /**
   * The first sync with a member after startup: when it began, and when a record last arrived (monotonic). Renewals
   * wait for its end, because they could overwrite a later record that a restored disk lacks.
   */
  #sync: "awaited" | { readonly since: Millis; heardAt: Millis } | "done";
  /**
   * When this peer begins to accept writes (monotonic), or 0 if it already does. After startup it first learns which of
   * its records other members hold, because its disk may have been restored from a backup.
   */
  #writesFrom: Millis;

  constructor(state: NodeState, apply: Apply) {
    this.#state = state;
    this.#apply = apply;
    this.#storedVersionOf = versionsOf(state.registry.ofOwner(state.self));
    const mayLackOwn = state.hasOtherMembers();
    this.#writesFrom = mayLackOwn && !state.writesAtOnce ? state.startedAt.monotonic + LIMITS.initialSyncMs : 0;
    this.#sync = mayLackOwn ? "awaited" : "done";
  }

  /** When this peer begins to accept writes, by the wall clock; 0 once it has. */
  get writesFrom(): Millis {
    return this.#writesFrom === 0 ? 0 : this.#state.wallTimeOf(this.#writesFrom);
  }

  get hasSynced(): boolean {
    return this.#sync === "done";
  }

  write(kind: string, id: string, body: JsonObject, { by, batch }: Authored = {}): Result<SignedRecord> {
    const { kinds, registry, self, cluster } = this.#state;
    const definition = kinds.get(kind);
    if (definition === undefined) return err("write_refused", `${kind} is not a known kind of record`);
    if (definition.writer === "operator")
      return err("write_refused", `${kind} records are decisions: an operator signs them`);
    if (definition.retention === "ephemeral")
      return err("write_refused", `${kind} records are written by the node itself`);
    if (!isJsonObject(body)) return err("write_refused", `${kind} ${id}: the body is not an object`);
    const content = frozenCopy(kind === "peer" ? { ...body, cluster_id: cluster } : body);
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
    const issued = this.#issue(kind, id, { body: content, ...(by && { by }), ...(batch && { batch }) });
    if (issued.ok) this.#written.add(recordKey(issued.value));
    return issued;
  }

  delete(kind: string, id: string, { by, batch }: Authored = {}): Result<SignedRecord> {
    const { kinds, registry, self } = this.#state;
    // Deleting a service removes access, which every license state allows.
    const open = kind === "service" ? this.#checkRecovered(kind) : this.#checkOpen(kind);
    if (!open.ok) return open;
    const held = registry.get(kind, self, id);
    if (held === undefined || isTombstone(held))
      return err("write_refused", `${kind} ${id} is not a live record of this peer`);
    if (kinds.get(kind)?.isDeletable === false) return err("record_not_deletable", kind);
    if (registry.entry(recordKey(held))?.isLocal) {
      // No other peer holds the record, so it needs no tombstone.
      registry.drop(recordKey(held));
      return ok(held);
    }
    const limit = limitOf(kinds.get(kind) ?? this.#state.unknownKinds, true);
    if (registry.countOf(kind, self, true) >= limit)
      return err("record_quota", `${kind}: ${limit} were deleted in the last 30 days`);
    return this.#issue(kind, id, { deleted: true, ...(by && { by }), ...(batch && { batch }) });
  }

  /**
   * Checks a valid record in this peer's name that another peer sent, and that beats the held record. This run did not
   * write it.
   */
  received(record: SignedRecord): Rejection | undefined {
    const { registry, outbox, self } = this.#state;
    if (this.#isOfThisRun(record)) {
      // Another host writes in this peer's name right now. The record counts, as it does at every other peer.
      outbox.notify({ type: "duplicate_identity", record });
      return undefined;
    }
    this.#ranUntil = Math.max(this.#ranUntil, versionAt(record.version));
    // If the kind has its own merge order, reissuing with a higher version would not help.
    if (this.#state.kinds.get(record.kind)?.compare !== undefined) return undefined;
    const held = registry.get(record.kind, self, record.id);
    // Reissue a write of this run: it is the later write, even if a wrong clock gave it the lower version. Reissue only
    // once, or two clones would keep overwriting each other.
    if (held === undefined || isTombstone(held) || isTombstone(record) || !this.#written.delete(recordKey(record)))
      return undefined;
    const issued = this.#issue(record.kind, record.id, { body: held.body }, record.version);
    return issued.ok ? rejectionOf("record_superseded") : undefined;
  }

  /**
   * Notes one of this peer's records that a write of this run has replaced. The record may still show that the disk was
   * restored.
   */
  superseded(record: SignedRecord): void {
    const stored = this.#storedVersionOf(recordKey(record));
    if (this.#sync === "done" || stored === undefined || record.version <= stored) return;
    if (versionAt(record.version) <= this.#ranUntil || this.#isOfThisRun(record)) return;
    if (checkRecordProof(this.#state.crypto, record).ok) this.#ranUntil = versionAt(record.version);
  }

  /** Notes that a link brought a new record. */
  heard(): void {
    if (typeof this.#sync === "object") this.#sync.heardAt = this.#state.now.monotonic;
  }

  /**
   * Handles a member's hashes. Equal hashes mean that this peer has all its own records. Otherwise the missing records
   * arrive within two round trips.
   */
  compared(areEqual: boolean): void {
    const now = this.#state.now.monotonic;
    this.#writesFrom = areEqual ? 0 : Math.min(this.#writesFrom, now + LIMITS.antiEntropyMs);
    if (this.#sync !== "awaited") return;
    this.#sync = { since: now, heardAt: now };
    this.#awaitQuiet(this.#sync);
  }

  /** Ends the first sync, because this peer has all that a member held. A short run would otherwise never renew. */
  synced(): void {
    if (this.#sync === "done") return;
    this.#state.timers.cancel("first sync");
    this.#sync = "done";
    this.renew();
  }

  /** Renews the records that are due. */
  renew(): void {
    const { registry, self, kinds, time } = this.#state;
    if (this.#sync !== "done" || !this.#state.isTakingPart() || !this.#state.isMember(self)) return;
    const now = time.agreed;
    for (const { key, record, bucket, isLocal } of registry.ofOwner(self)) {
      if (isLocal) continue;
      if (isTombstone(record) || isDurable(kinds.get(record.kind), record) || renewAt(record, bucket / 256) > now)
        continue;
      if (!this.#isOutdated(record, now)) this.#issue(record.kind, record.id, { body: record.body });
      else {
        // Keep the record in memory, where it blocks older copies and can be restored if the clocks were wrong. Remove
        // it from disk, or the next run would renew it.
        registry.expire(key);
        this.#state.outbox.drop(key);
      }
    }
  }

  #awaitQuiet(sync: { readonly since: Millis; readonly heardAt: Millis }): void {
    const endsAt = Math.min(sync.heardAt + LIMITS.syncedAfterQuietMs, sync.since + LIMITS.syncedLatestMs);
    const waitMs = endsAt - this.#state.now.monotonic;
    if (waitMs > 0) this.#state.timers.set("first sync", waitMs, () => this.#awaitQuiet(sync));
    else if (this.#state.skewsMs().length === 0) this.#sync = "awaited";
    else this.synced();
  }

  /**
   * True for a record that this peer has deleted, although the tombstone is gone. This is the case if the disk is an
   * old copy and the peer has run since the copy was made. Had the peer not deleted the record, it would have renewed
   * it, and the members would still hold that renewal.
   */
  #isOutdated(record: SignedRecord, now: Millis): boolean {
    const expiredBefore = now - LIMITS.retentionMs;
    const key = recordKey(record);
    const { storedAt } = this.#state.time;
    const isOldCopy = storedAt < expiredBefore && this.#ranUntil - LIMITS.renewUntilDays * DAY_MS >= expiredBefore;
    // A record that seems older than the copy, but is not in the copy, was dated by a slow clock.
    const isBackdated = this.#storedVersionOf(key) === undefined && versionAt(record.version) < storedAt;
    return isOldCopy && !isBackdated && record.kind !== "peer" && isExpired(record, now) && !this.#written.has(key);
  }

  #isOfThisRun(record: SignedRecord): boolean {
    const { startedAt, now } = this.#state;
    return versionAt(record.version) >= this.#state.wallTimeOf(startedAt.monotonic) && !isAhead(record, now.wall);
  }

  /** Refuses a write that the license forbids, or that comes before this peer has recovered its own records. */
  #checkOpen(kind: string): Result<undefined> {
    const recovered = this.#checkRecovered(kind);
    return recovered.ok ? checkLicensed(this.#state, kind) : recovered;
  }

  #checkRecovered(kind: string): Result<undefined> {
    if (this.#state.now.monotonic >= this.#writesFrom) this.#writesFrom = 0;
    else if (kind !== "peer") return err("not_merged_yet", `try again after ${rfc3339FromMs(this.writesFrom)}`);
    return ok(undefined);
  }

  /**
   * Signs a record and makes it current. `above` is the version to exceed; it defaults to the held record's version.
   */
  #issue(kind: string, id: string, content: RecordContent, above?: number): Result<SignedRecord> {
    const { crypto, identity, registry, kinds, unknownKinds, customerId, self, time } = this.#state;
    if (!this.#state.isTakingPart()) return err("peer_left");
    const { by, reason } = this.#state.authority.endingOf(self) ?? {};
    if (by !== undefined) return err("peer_revoked", `by ${by}${reason === "" ? "" : `: ${reason}`}`);
    const key = recordKey({ kind, owner: self, id });
    const previous = above ?? (registry.entry(key) ?? registry.expiredEntry(key))?.record.version ?? 0;
    const version = nextVersion(previous, time.forWrites, LIMITS.recordAheadMs);
    const definition = kinds.get(kind);
    const signed = signRecord(crypto, identity, { kind, id, version, customerId }, content, definition);
    if (!signed.ok) return signed;
    const held = registry.get(kind, self, id);
    if (held !== undefined && compareByKind(definition ?? unknownKinds, held, signed.value) > 0)
      return err("write_refused", `${kind} ${id}: the kind's order keeps the current record`);
    this.#apply.apply(signed.value, contentHash(crypto, signed.value), undefined);
    return signed;
  }
}

/** Few runs ask for a version, so the index is built at the first question. */
function versionsOf(entries: readonly RegistryEntry[]): (key: RecordKey) => number | undefined {
  const keys = entries.map(({ key }) => key);
  const versions = entries.map(({ record }) => record.version);
  let byKey: ReadonlyMap<RecordKey, number | undefined> | undefined;
  return (key) => {
    byKey ??= new Map(keys.map((one, at) => [one, versions[at]]));
    return byKey.get(key);
  };
}
