import { frozenCopy } from "../base/snapshot.ts";
import type { Crypto } from "../crypto/crypto.ts";
import { utf8FromText } from "../encoding/utf8.ts";
import type { DigestGroup, KindDefinition } from "./kind.ts";
import type { Hashed } from "./merge.ts";
import type { RecordKey, SignedRecord } from "./record.ts";
import { isTombstone } from "./record.ts";

/** The bits of a place: a byte for the bucket, and five hex digits for the ranges inside it. */
export const PLACE_BITS = 28;

/** Returns the first bits of the SHA-256 of a registry key. They spread the records evenly over ranges. */
export function placeOf(crypto: Pick<Crypto, "sha256">, key: RecordKey): number {
  const [a = 0, b = 0, c = 0, d = 0] = crypto.sha256(utf8FromText(key));
  return (a << 20) | (b << 12) | (c << 4) | (d >> 4);
}

/** A record in the registry, with the data that is derived from it. */
export class RegistryEntry implements Hashed {
  readonly key: RecordKey;
  readonly record: SignedRecord;
  /** One character for each byte of the content hash. A typed array takes four times the memory. */
  readonly hashText: string;
  readonly group: DigestGroup;
  readonly place: number;
  /**
   * False for a live record whose body does not have the shape of its kind. It may come from a newer version, so it is
   * kept and passed on.
   */
  readonly isUnderstood: boolean;
  /**
   * True for a record that receivers refuse as malformed. The record stays readable, but it is neither hashed nor sent.
   * Such a record can only come from the store.
   */
  readonly isLocal: boolean;
  #chars: number | undefined;

  constructor(
    key: RecordKey,
    record: SignedRecord,
    hash: Uint8Array,
    kind: KindDefinition | undefined,
    place: number,
    isLocal: boolean,
  ) {
    this.key = key;
    this.record = record;
    this.hashText = Reflect.apply(String.fromCharCode, undefined, hash);
    this.group = kind?.group ?? "others";
    this.place = place;
    this.isUnderstood = isTombstone(record) || kind?.checkBody(record.body, record.owner) === undefined;
    this.isLocal = isLocal;
  }

  get hash(): Uint8Array {
    const bytes = new Uint8Array(this.hashText.length);
    for (let at = 0; at < bytes.length; at += 1) bytes[at] = this.hashText.charCodeAt(at);
    return bytes;
  }

  get bucket(): number {
    return this.place >> (PLACE_BITS - 8);
  }

  /** The record in its serialized form. It is not kept, because it would take as much memory as the record. */
  get text(): string {
    return JSON.stringify(this.record);
  }

  /** The length of `text`. */
  get chars(): number {
    this.#chars ??= this.text.length;
    return this.#chars;
  }
}

/** Returns a frozen copy of a parsed record that shares the texts of its owner with another record, to save memory. */
export function frozenBeside(record: SignedRecord, other: SignedRecord | undefined): SignedRecord {
  if (Object.isFrozen(record) || other === undefined) return frozenCopy(record);
  const { owner, key, customer_id } = other;
  const isSame = owner === record.owner && key === record.key && customer_id === record.customer_id;
  return frozenCopy(isSame ? { ...record, owner, key, customer_id } : record);
}
