import type { Crypto } from "../crypto/crypto.ts";
import { compareBytes } from "../encoding/framing.ts";
import { isOperatorKeyId } from "../identity/id.ts";
import type { KindDefinition } from "./kind.ts";
import { contentHash, isTombstone, recordKey, type SignedRecord } from "./record.ts";

type Versioned = Pick<SignedRecord, "owner" | "version">;

/** A record with the SHA-256 of its signed bytes. */
export interface Hashed {
  readonly record: SignedRecord;
  readonly hash: Uint8Array;
}

/**
 * Merges two records with the same kind, owner and id. Every peer keeps the same record, in whichever order they
 * arrive. A tombstone beats every live record. Then the kind's own order decides, then the version, then the hash of
 * the content. Returns `held` if both are equal. Checks no signature: see `verifyRecord`. Throws a TypeError if the
 * records have different keys.
 *
 * @example
 * ```ts
 * const key = recordKey(received);
 * records.set(key, mergeRecords(crypto, records.get(key), received));
 * ```
 */
export function mergeRecords(
  crypto: Pick<Crypto, "sha256">,
  held: SignedRecord | undefined,
  received: SignedRecord,
  kind: Pick<KindDefinition, "compare"> = {},
): SignedRecord {
  if (held === undefined) return received;
  if (recordKey(held) !== recordKey(received))
    throw new TypeError(`${recordKey(held)} and ${recordKey(received)} are different records, and cannot be merged`);
  const hashed = (record: SignedRecord): Hashed => ({ record, hash: contentHash(crypto, record) });
  const order = compareWithoutHash(kind, received, held) || compareRecords(hashed(received), hashed(held));
  return order > 0 ? received : held;
}

/**
 * Decides which of two records of one key is kept: 1 if `a` beats `b`, -1 if `b` beats `a`, 0 for equal contents. A
 * tombstone beats every live record. Otherwise the higher version wins, except that the lower version wins for an
 * operator's decisions. With equal versions the larger content hash wins.
 */
export function compareRecords(a: Hashed, b: Hashed): number {
  return compareWithoutHash({}, a.record, b.record) || compareBytes(a.hash, b.hash);
}

/** The steps of the merge that need no hash: positive if `a` beats `b`, and 0 if the hashes have to decide. */
export function compareWithoutHash(kind: Pick<KindDefinition, "compare">, a: SignedRecord, b: SignedRecord): number {
  if (isTombstone(a) !== isTombstone(b)) return isTombstone(a) ? 1 : -1;
  return compareByKind(kind, a, b) || compareVersions(a, b);
}

/**
 * Like `compareRecords`, for the kind's own order of live records, which takes precedence. Returns 0 if the kind has no
 * order.
 */
export function compareByKind({ compare }: Pick<KindDefinition, "compare">, a: SignedRecord, b: SignedRecord): number {
  return isTombstone(a) || isTombstone(b) ? 0 : (compare?.(a, b) ?? 0);
}

/** True for a record that ends something: a record, a peer, a client, a key, or a subject of the policy. */
export function isRestriction(record: SignedRecord): boolean {
  if (isTombstone(record) || record.kind === "revocation" || record.kind === "rotation") return true;
  return record.kind === "policy" && record.body.deleted === true;
}

/**
 * True if an owner signed two different records with the same version. The cause is a clone, a restored disk, or a
 * dishonest owner.
 */
export function isEquivocation(a: Hashed, b: Hashed): boolean {
  return a.record.version === b.record.version && compareBytes(a.hash, b.hash) !== 0;
}

/**
 * Compares two live records, or two tombstones, by their versions alone. An operator's first decision stands, so that a
 * thief of its key cannot replace earlier decisions by signing them again.
 */
export function compareVersions(a: Versioned, b: Versioned): -1 | 0 | 1 {
  if (a.version === b.version) return 0;
  return a.version > b.version === isOperatorKeyId(a.owner) ? -1 : 1;
}
