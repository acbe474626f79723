/** The checks of a record that need no node. A writer and its receivers run the same ones. */
import { err, ok, type Result } from "../base/result.ts";
import type { Crypto } from "../crypto/crypto.ts";
import { isAcceptableKey } from "../crypto/strict-ed25519.ts";
import { bytesFromBase64url } from "../encoding/base64url.ts";
import { isOperatorKeyId } from "../identity/id.ts";
import type { Identity, OperatorKey } from "../identity/identity.ts";
import type { KindDefinition } from "./kind.ts";
import {
  checkRecordProof,
  checkRecordShape,
  checkSignedBytes,
  issueRecord,
  isTombstone,
  type NewRecordHead,
  type RecordContent,
  type SignedRecord,
} from "./record.ts";

/**
 * Signs a record as its owner, unless receivers would refuse its id, its size or a value in its body. The result is frozen, and
 * shares nothing with `content`. `kind` adds the kind's rules for ids, deletions and sizes.
 *
 * @example
 * ```ts
 * const head = { kind: "app.service", id: "web", version: nextVersion(undefined, Date.now()), customerId };
 * const signed = signRecord(crypto, identity, head, { body: { port: 443 } });
 * if (signed.ok) send(JSON.stringify(signed.value));
 * ```
 */
export function signRecord(
  crypto: Pick<Crypto, "sign">,
  owner: Identity | OperatorKey,
  head: NewRecordHead,
  content: RecordContent,
  kind?: KindDefinition,
): Result<SignedRecord> {
  const refuse = (reason: string) => err("write_refused", `${head.kind} ${head.id}: ${reason}`);
  let record: SignedRecord;
  try {
    record = issueRecord(crypto, owner, head, content);
  } catch (error) {
    return refuse(error instanceof Error ? error.message : "it is not canonical JSON");
  }
  const shaped = checkRecordShape(record);
  const checked = shaped.ok ? checkKindRules(record, kind) : shaped;
  if (checked.ok) return ok(record);
  return checked.rejection.code === "record_too_large" ? checked : refuse(checked.rejection.message);
}

/**
 * Checks a value from an untrusted source: it has the shape of a record, and its owner signed it. `kind` adds the kind's rules for
 * ids, deletions and sizes. The caller decides whether that owner is welcome, and whether it understands the body.
 *
 * @example
 * ```ts
 * const received = verifyRecord(crypto, parseJson(text));
 * if (!received.ok) console.error(received.rejection.message);
 * ```
 */
export function verifyRecord(crypto: Crypto, value: unknown, kind?: KindDefinition): Result<SignedRecord> {
  return verifyRecordOf(new Set(), crypto, value, kind);
}

/** Like {@link verifyRecord}, but checks each key only once, which costs more than a signature. Adds to `acceptedKeys`. */
export function verifyRecordOf(
  acceptedKeys: Set<string>,
  crypto: Crypto,
  value: unknown,
  kind?: KindDefinition,
): Result<SignedRecord> {
  const shaped = checkRecordShape(value);
  if (!shaped.ok) return shaped;
  const record = shaped.value;
  const bytes = checkKindRules(record, kind);
  if (!bytes.ok) return bytes;
  const proven = checkRecordProof(crypto, record, bytes.value);
  if (!proven.ok || acceptedKeys.has(record.key)) return proven;
  if (!isAcceptableKey(bytesFromBase64url(record.key) ?? new Uint8Array(), crypto))
    return err("record_key_mismatch", "the key is not acceptable");
  acceptedKeys.add(record.key);
  return proven;
}

/** Checks a record's writer, id, deletion and size against its kind, and returns its signed bytes. `kind` is absent if it is unknown. */
export function checkKindRules(
  record: SignedRecord,
  kind: KindDefinition | undefined,
  recordBytes = kind?.recordBytes,
): Result<Uint8Array> {
  if (kind !== undefined) {
    if ((kind.writer === "operator") !== isOperatorKeyId(record.owner))
      return err("record_malformed", `${record.owner} may not write ${kind.name} records`);
    const idComplaint = kind.checkId(record.id, record.owner);
    if (idComplaint !== undefined) return err("record_id_refused", idComplaint);
    if (isTombstone(record) && !kind.isDeletable) return err("record_not_deletable", kind.name);
  }
  return checkSignedBytes(record, recordBytes);
}
