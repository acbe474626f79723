import type { Crypto } from "../crypto/crypto.ts";
import { concatBytes } from "../encoding/framing.ts";
import type { RecordKey } from "./record.ts";

export const BUCKETS = 256;
/** The bytes of a bucket's hash that a peer sends when it compares registries. */
export const SHORT_HASH_BYTES = 8;

interface Member {
  readonly version: number;
  readonly contentHash: Uint8Array;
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

  put(bucket: number, key: RecordKey, version: number, contentHash: Uint8Array): void {
    this.#buckets[bucket]?.set(key, { version, contentHash });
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
    this.#hashes[bucket] ??= this.#crypto.sha256(bytesOf([...(this.#buckets[bucket] ?? [])]));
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
function bytesOf(members: [RecordKey, Member][]): Uint8Array {
  let length = 0;
  for (const [key, { version, contentHash }] of members)
    length += 8 + key.length + String(version).length + contentHash.length;
  const bytes = new Uint8Array(length);
  let at = 0;
  const append = (text: string): void => {
    bytes[at + 3] = text.length;
    at += 4;
    for (let index = 0; index < text.length; index += 1) bytes[at++] = text.charCodeAt(index);
  };
  for (const [key, { version, contentHash }] of members.sort(([a], [b]) => (a < b ? -1 : 1))) {
    append(key);
    append(String(version));
    bytes.set(contentHash, at);
    at += contentHash.length;
  }
  return bytes;
}
