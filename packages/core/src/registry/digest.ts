import type { Crypto } from "../crypto/crypto.ts";
import { concatBytes } from "../encoding/framing.ts";
import type { RecordKey } from "./record.ts";

export const BUCKETS = 256;
/** The bytes of a bucket's hash that a peer sends when it compares registries. */
export const SHORT_HASH_BYTES = 8;

interface Member {
  readonly key: RecordKey;
  readonly record: { readonly version: number };
  readonly hashText: string;
}

/**
 * SHA-256 over 256 bucket hashes. A record's bucket is the first byte of SHA-256 of its registry key. A bucket hashes
 * `lp(key) lp(version) content-hash` of its records, in the order of their keys. A change rehashes only one bucket.
 */
export class Digest {
  readonly #crypto: Pick<Crypto, "sha256">;
  readonly #buckets: Map<RecordKey, Member>[] = Array.from({ length: BUCKETS }, () => new Map());
  readonly #hashes: (Uint8Array | undefined)[];
  #root: Uint8Array | undefined;

  constructor(crypto: Pick<Crypto, "sha256">) {
    this.#crypto = crypto;
    this.#hashes = new Array(BUCKETS).fill(crypto.sha256(new Uint8Array()));
  }

  put(bucket: number, member: Member): void {
    this.#buckets[bucket]?.set(member.key, member);
    this.#forget(bucket);
  }

  drop(bucket: number, key: RecordKey): void {
    this.#buckets[bucket]?.delete(key);
    this.#forget(bucket);
  }

  root(): Uint8Array {
    this.#root ??= this.#crypto.sha256(concatBytes(...this.#buckets.map((_, bucket) => this.hashOf(bucket))));
    return this.#root;
  }

  /** The first bytes of every bucket's hash. */
  shortHashes(): readonly Uint8Array[] {
    return this.#buckets.map((_, bucket) => this.hashOf(bucket).subarray(0, SHORT_HASH_BYTES));
  }

  keysIn(bucket: number): Iterable<RecordKey> {
    return this.#buckets[bucket]?.keys() ?? [];
  }

  hashOf(bucket: number): Uint8Array {
    this.#hashes[bucket] ??= this.#crypto.sha256(bytesOf([...(this.#buckets[bucket]?.values() ?? [])]));
    return this.#hashes[bucket];
  }

  #forget(bucket: number): void {
    this.#hashes[bucket] = undefined;
    this.#root = undefined;
  }
}

/**
 * Returns the bytes that a bucket hashes. Keys and versions are ASCII and shorter than 256 characters, so their string
 * order equals their byte order.
 */
function bytesOf(members: Member[]): Uint8Array {
  const prefixed = (text: string) => `\0\0\0${String.fromCharCode(text.length)}${text}`;
  const text = members
    .sort((a, b) => (a.key < b.key ? -1 : 1))
    .map(({ key, record, hashText }) => prefixed(key) + prefixed(String(record.version)) + hashText)
    .join("");
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at += 1) bytes[at] = text.charCodeAt(at);
  return bytes;
}
