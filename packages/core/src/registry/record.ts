import * as LIMITS from "../base/limits.ts";
import { err, ok, type Result } from "../base/result.ts";
import { frozenCopy } from "../base/snapshot.ts";
import type { Millis } from "../base/time.ts";
import type { Crypto } from "../crypto/crypto.ts";
import { isSignedBy, signedBytes, signObject } from "../crypto/signed.ts";
import { base64urlFromBytes, bytesFromBase64url } from "../encoding/base64url.ts";
import { isJsonObject, type JsonObject } from "../encoding/json.ts";
import { type CustomerId, doesIdCommitToKey, isId, isOperatorKeyId, type OwnerId } from "../identity/id.ts";
import type { Identity, OperatorKey } from "../identity/identity.ts";

interface RecordHead {
  readonly kind: string;
  readonly id: string;
  readonly owner: OwnerId;
  /** The owner's public key, base64url; the owner's id commits to it. */
  readonly key: string;
  /** The higher version wins. Unix milliseconds times 1024, and at least one more than the previous version. */
  readonly version: number;
  readonly customer_id: CustomerId;
  readonly signature: string;
}
/** A record with a body. */
export interface LiveRecord extends RecordHead {
  readonly body: JsonObject;
}
/** The permanent deletion of an id. */
export interface Tombstone extends RecordHead {
  readonly deleted: true;
}
/** A signed record. Only its owner may write it, and the record alone proves who that owner is. */
export type SignedRecord = LiveRecord | Tombstone;

/** (kind, owner, id) as one text. No part can contain the separator. */
export type RecordKey = string;

export const VERSION_PER_MS = 1024;

/**
 * The key of a record in a registry.
 * @example
 * ```ts
 * const key = recordKey(record);
 * records.set(key, mergeRecords(crypto, records.get(key), record));
 * ```
 */
export function recordKey(record: { readonly kind: string; readonly owner: string; readonly id: string }): RecordKey {
  // A template would keep its parts as a tree, which takes more memory as the key of a map.
  return [record.kind, record.owner, record.id].join("|");
}

/**
 * True for a deletion.
 * @example
 * ```ts
 * console.log(isTombstone(record) ? "deleted" : record.body);
 * ```
 */
export function isTombstone(record: SignedRecord): record is Tombstone {
  return (record as { readonly deleted?: boolean }).deleted === true;
}

/**
 * Returns the timestamp in a version.
 * @example
 * ```ts
 * const writtenAt = new Date(versionAt(record.version));
 * ```
 */
export function versionAt(version: number): Millis {
  return Math.floor(version / VERSION_PER_MS);
}

/**
 * The version of an owner's next write. It exceeds the previous version, even if the clock was set back. With `aheadMs`, it
 * ignores a previous version that is further ahead of the clock.
 * @example
 * ```ts
 * const version = nextVersion(held?.version, Date.now());
 * ```
 */
export function nextVersion(previous: number | undefined, now: Millis, aheadMs = Number.POSITIVE_INFINITY): number {
  const fromClock = Math.floor(now) * VERSION_PER_MS;
  const counts = previous !== undefined && versionAt(previous) <= now + aheadMs;
  return counts ? Math.max(previous + 1, fromClock) : fromClock;
}

/**
 * A body to write: any object whose values JSON can carry. Unlike `JsonObject`, this type accepts an interface. The values are
 * checked when the record is signed.
 */
// biome-ignore lint/suspicious/noExplicitAny: TypeScript assigns an interface to no other index signature.
export type RecordBody = { readonly [key: string]: any };

/** The content of a record: a body, or `deleted`. */
export type RecordContent = { readonly body: RecordBody } | { readonly deleted: true };

/** The fields of a new record that its writer chooses. See `nextVersion`. */
export interface NewRecordHead {
  readonly kind: string;
  readonly id: string;
  readonly version: number;
  readonly customerId: CustomerId;
}

/**
 * Signs a frozen copy of the content as its owner, a peer or an operator. Throws a TypeError if the body has no canonical JSON.
 * `signRecord` also checks that receivers accept the record.
 */
export function issueRecord(
  crypto: Pick<Crypto, "sign">,
  owner: Identity | OperatorKey,
  head: NewRecordHead,
  content: RecordContent,
): SignedRecord {
  const unsigned = {
    kind: head.kind,
    id: head.id,
    owner: "peerId" in owner ? owner.peerId : owner.keyId,
    key: base64urlFromBytes(owner.publicKey),
    version: head.version,
    customer_id: head.customerId,
    ...frozenCopy(content),
  };
  const signed = signObject(crypto, "record", owner.secretKey, unsigned as unknown as JsonObject);
  return Object.freeze(signed) as unknown as SignedRecord;
}

const KIND = /^[a-z][a-z0-9._-]{0,62}!?$/;
const ID = /^[A-Za-z0-9._:-]{1,128}$/;
const KEY = /^[A-Za-z0-9_-]{43}$/;
const SIGNATURE = /^[A-Za-z0-9_-]{86}$/;

/** Returns the value as a record, if it has a record's shape. Does not check the signature. */
export function checkRecordShape(value: unknown): Result<SignedRecord> {
  if (!isJsonObject(value)) return err("record_malformed", "not an object");
  const { kind, id, owner, key, version, customer_id, signature } = value;
  if (typeof kind !== "string" || !KIND.test(kind)) return err("record_malformed", "kind");
  if (typeof id !== "string" || !ID.test(id))
    return err("record_malformed", "an id has 1 to 128 letters, digits and the characters . _ : -");
  if (!isId("peer", owner) && !isOperatorKeyId(owner)) return err("record_malformed", "owner");
  if (typeof key !== "string" || !KEY.test(key)) return err("record_malformed", "key");
  if (typeof version !== "number" || !Number.isSafeInteger(version) || version < 1)
    return err("record_malformed", "version");
  if (!isId("cust", customer_id)) return err("record_malformed", "customer_id");
  if (typeof signature !== "string" || !SIGNATURE.test(signature)) return err("record_malformed", "signature");
  const isLive = isJsonObject(value.body) && value.deleted === undefined;
  const isDead = value.deleted === true && value.body === undefined;
  if (!isLive && !isDead) return err("record_malformed", "it needs either an object as its body, or deleted");
  return ok(value as unknown as SignedRecord);
}

/** Returns a record's signed bytes, if the record has canonical JSON of at most `limit` bytes. */
export function checkSignedBytes(record: SignedRecord, limit: number = LIMITS.recordBytes): Result<Uint8Array> {
  let bytes: Uint8Array;
  try {
    bytes = signedBytes("record", record as unknown as JsonObject);
  } catch (error) {
    // A value without a canonical JSON form cannot have been signed.
    return err("record_malformed", error instanceof Error ? error.message : undefined);
  }
  return bytes.length > limit ? err("record_too_large", `${bytes.length} of ${limit} bytes`) : ok(bytes);
}

/**
 * SHA-256 of the signed bytes, 32 bytes. Equal for two signatures over one content. Throws if there is no canonical
 * JSON.
 */
export function contentHash(crypto: Pick<Crypto, "sha256">, record: SignedRecord): Uint8Array {
  return crypto.sha256(signedBytes("record", record as unknown as JsonObject));
}

/**
 * Checks that the owner's id commits to the key, and that the key signed `bytes` (the signed bytes). The most expensive
 * check: make it last.
 * @example
 * ```ts
 * const proven = checkRecordProof(crypto, record);
 * if (!proven.ok) console.error(proven.rejection.message);
 * ```
 */
export function checkRecordProof(crypto: Crypto, record: SignedRecord, bytes?: Uint8Array): Result<SignedRecord> {
  const publicKey = bytesFromBase64url(record.key);
  if (publicKey === undefined) return err("record_key_mismatch", "the key is not base64url");
  if (!doesIdCommitToKey(crypto, record.owner, publicKey)) return err("record_key_mismatch");
  let isSigned: boolean;
  try {
    isSigned = isSignedBy(crypto, "record", publicKey, record as unknown as JsonObject, bytes);
  } catch (error) {
    // A value without a canonical JSON form cannot have been signed.
    return err("record_malformed", error instanceof TypeError ? error.message : undefined);
  }
  if (!isSigned) return err("record_signature_invalid");
  return ok(record);
}
