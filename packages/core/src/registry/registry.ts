/** Indexes the records that a peer holds, and keeps their digests up to date. */

import type { Crypto } from "../crypto/crypto.ts";
import { base64urlFromBytes } from "../encoding/base64url.ts";
import type { OwnerId } from "../identity/id.ts";
import { Digest } from "./digest.ts";
import { frozenBeside, placeOf, RegistryEntry } from "./entry.ts";
import type { DigestGroup, KindTable } from "./kind.ts";
import {
  checkRecordShape,
  contentHash,
  isTombstone,
  type LiveRecord,
  type RecordKey,
  recordKey,
  type SignedRecord,
} from "./record.ts";

export type { RegistryEntry };

/** The records that a peer holds, by key, owner and kind, with the three digests. Checks nothing. */
export class Registry {
  /** No record that can expire has a lower version. The search for expired records raises it. */
  oldestVersion = Number.POSITIVE_INFINITY;
  readonly #crypto: Pick<Crypto, "sha256">;
  readonly #kinds: KindTable;
  /** Called for each record that `drop` removes. */
  onDrop: (entry: RegistryEntry) => void;
  readonly #entryByKey = new Map<RecordKey, RegistryEntry>();
  /** Expired records that are still on disk. Lookups, digests and quotas ignore them. */
  readonly #expiredByKey = new Map<RecordKey, RegistryEntry>();
  readonly #entriesByOwner = new Map<OwnerId, Map<RecordKey, RegistryEntry>>();
  readonly #entriesByKind = new Map<string, Map<RecordKey, RegistryEntry>>();
  /** Caches the result of `live` for each kind, until a record of that kind changes. */
  readonly #liveByKind = new Map<string, readonly LiveRecord[]>();
  readonly #countByQuota = new Map<string, number>();
  readonly #digests: Readonly<Record<DigestGroup, Digest>>;
  #latest: SignedRecord | undefined;
  #hashes: Readonly<Record<DigestGroup, string>> | undefined;

  constructor(
    crypto: Pick<Crypto, "sha256">,
    kinds: KindTable,
    onDrop: (entry: RegistryEntry) => void = () => undefined,
  ) {
    this.#crypto = crypto;
    this.#kinds = kinds;
    this.onDrop = onDrop;
    this.#digests = { peers: new Digest(crypto), services: new Digest(crypto), others: new Digest(crypto) };
  }

  get size(): number {
    return this.#entryByKey.size;
  }

  /** SHA-256 of each group, base64url. Returns the same object until something changes. */
  get hashes(): Readonly<Record<DigestGroup, string>> {
    const hashOf = (group: DigestGroup) => base64urlFromBytes(this.#digests[group].root());
    this.#hashes ??= Object.freeze({ peers: hashOf("peers"), services: hashOf("services"), others: hashOf("others") });
    return this.#hashes;
  }

  digest(group: DigestGroup): Digest {
    return this.#digests[group];
  }

  entry(key: RecordKey): RegistryEntry | undefined {
    return this.#entryByKey.get(key);
  }

  get(kind: string, owner: OwnerId, id: string): SignedRecord | undefined {
    return this.#entryByKey.get(recordKey({ kind, owner, id }))?.record;
  }

  /** Stores a frozen copy of a record, replacing any record under the same key. `hash` is its content hash. */
  put(given: SignedRecord, hash: Uint8Array, isLocal = false): RegistryEntry {
    const record = frozenBeside(given, this.#latest);
    this.#latest = record;
    this.oldestVersion = Math.min(this.oldestVersion, record.version);
    const sought = recordKey(record);
    const before = this.#entryByKey.get(sought);
    const kind = this.#kinds.get(record.kind);
    const key = before?.key ?? sought;
    const entry = new RegistryEntry(key, record, hash, kind, before?.place ?? placeOf(this.#crypto, key), isLocal);
    entryOf(this.#entriesByOwner, record.owner, () => new Map()).set(key, entry);
    if (before !== undefined) this.#count(before.record, -1);
    this.#count(record, 1);
    this.#entryByKey.set(key, entry);
    this.#expiredByKey.delete(key);
    entryOf(this.#entriesByKind, record.kind, () => new Map()).set(key, entry);
    this.#liveByKind.delete(record.kind);
    if (!isLocal) this.#digests[entry.group].put(entry.bucket, entry);
    this.#hashes = undefined;
    return entry;
  }

  /** Adds records from the store of the peer `self`. */
  load(records: readonly SignedRecord[], self: string): this {
    for (const record of records)
      this.put(record, contentHash(this.#crypto, record), record.owner === self && !checkRecordShape(record).ok);
    return this;
  }

  drop(key: RecordKey): void {
    const entry = this.#remove(key);
    if (entry !== undefined) this.onDrop(entry);
  }

  /** Moves a record to the set of expired records. */
  expire(key: RecordKey): void {
    const entry = this.#remove(key);
    if (entry !== undefined) this.#expiredByKey.set(key, entry);
  }

  expired(): Iterable<RegistryEntry> {
    return this.#expiredByKey.values();
  }

  expiredEntry(key: RecordKey): RegistryEntry | undefined {
    return this.#expiredByKey.get(key);
  }

  forgetExpired(key: RecordKey): void {
    this.#expiredByKey.delete(key);
  }

  #remove(key: RecordKey): RegistryEntry | undefined {
    const entry = this.#entryByKey.get(key);
    if (entry === undefined) return undefined;
    this.#entryByKey.delete(key);
    this.#entriesByKind.get(entry.record.kind)?.delete(key);
    this.#liveByKind.delete(entry.record.kind);
    const owned = this.#entriesByOwner.get(entry.record.owner);
    if (owned?.delete(key) && owned.size === 0) this.#entriesByOwner.delete(entry.record.owner);
    this.#count(entry.record, -1);
    this.#digests[entry.group].drop(entry.bucket, key);
    this.#hashes = undefined;
    return entry;
  }

  all(): Iterable<RegistryEntry> {
    return this.#entryByKey.values();
  }

  ofKind(kind: string): Iterable<RegistryEntry> {
    return this.#entriesByKind.get(kind)?.values() ?? [];
  }

  ofOwner(owner: OwnerId): readonly RegistryEntry[] {
    return [...(this.#entriesByOwner.get(owner)?.values() ?? [])];
  }

  owners(): Iterable<OwnerId> {
    return this.#entriesByOwner.keys();
  }

  /** How many live records, or tombstones, of a kind an owner has. Unknown kinds count together. */
  countOf(kind: string, owner: OwnerId, isDead: boolean): number {
    return this.#countByQuota.get(`${owner}|${this.quotaOf(kind)}|${isDead}`) ?? 0;
  }

  /**
   * Returns the name of the quota for a kind. Unknown kinds share a quota, because a peer can invent any number of
   * names.
   */
  quotaOf(kind: string): string {
    if (this.#kinds.has(kind)) return kind;
    return kind.endsWith("!") ? "unknown!" : "unknown";
  }

  /** The live record with this key, if its body is understood. */
  liveOne(kind: string, owner: OwnerId, id: string): LiveRecord | undefined {
    const { record, isUnderstood } = this.#entryByKey.get(recordKey({ kind, owner, id })) ?? {};
    return record === undefined || isTombstone(record) || !isUnderstood ? undefined : record;
  }

  /** Live records of a kind whose bodies are understood, in the order of (owner, id). Returns the same list until it changes. */
  live(kind: string): readonly LiveRecord[] {
    return entryOf(this.#liveByKind, kind, () =>
      Object.freeze(
        [...this.ofKind(kind)]
          .sort((a, b) => (a.key < b.key ? -1 : 1))
          .flatMap(({ record, isUnderstood }) => (isTombstone(record) || !isUnderstood ? [] : [record])),
      ),
    );
  }

  #count(record: SignedRecord, change: 1 | -1): void {
    const { kind, owner } = record;
    const quota = `${owner}|${this.quotaOf(kind)}|${isTombstone(record)}`;
    const count = (this.#countByQuota.get(quota) ?? 0) + change;
    if (count === 0) this.#countByQuota.delete(quota);
    else this.#countByQuota.set(quota, count);
  }
}

/** The value under a key of a map. Creates it if it is missing. */
function entryOf<K, V>(map: Map<K, V>, key: K, create: () => V): V {
  const value = map.get(key) ?? create();
  map.set(key, value);
  return value;
}
