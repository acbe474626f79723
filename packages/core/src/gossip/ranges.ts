/**
 * Range-based set reconciliation. A range has the records whose keys' hashes begin with the same hex digits, and is named
 * by those digits. Two digits name a bucket. Peers split the ranges that differ until few records are left in each.
 * Source: Meyer, "Range-Based Set Reconciliation" (SRDS 2023).
 */

import type { Crypto } from "../crypto/crypto.ts";
import { base64urlFromBytes } from "../encoding/base64url.ts";
import { concatBytes } from "../encoding/framing.ts";
import { matching } from "../encoding/shape.ts";
import { type Digest, SHORT_HASH_BYTES } from "../registry/digest.ts";
import { PLACE_BITS, type RegistryEntry } from "../registry/entry.ts";
import type { DigestGroup } from "../registry/kind.ts";
import type { Registry } from "../registry/registry.ts";

export type Range = string;

/** A range with at most this many records is listed, and not split. */
const MOST_LISTED = 12;
const MOST_DIGITS = PLACE_BITS / 4;

export const rangeShape = matching((text) => /^[0-9a-f]{2,7}$/.test(text), "not a range");

export const rangeOfBucket = (bucket: number): Range => bucket.toString(16).padStart(2, "0");

export const partsOfRange = (range: Range): Range[] => [..."0123456789abcdef"].map((digit) => range + digit);

export const shortHashOf = (hash: Uint8Array): string => base64urlFromBytes(hash.subarray(0, SHORT_HASH_BYTES));

/** The ranges of one group. Use it only while the registry does not change. */
export class Ranges {
  /** The hash of a range without records. */
  readonly emptyHash: string;
  readonly #crypto: Pick<Crypto, "sha256">;
  readonly #registry: Registry;
  readonly #digest: Digest;
  readonly #entriesByRange = new Map<Range, readonly RegistryEntry[]>();

  constructor(
    { crypto, registry }: { readonly crypto: Pick<Crypto, "sha256">; readonly registry: Registry },
    group: DigestGroup,
  ) {
    this.#crypto = crypto;
    this.#registry = registry;
    this.#digest = registry.digest(group);
    this.emptyHash = shortHashOf(crypto.sha256(new Uint8Array()));
  }

  entriesIn(range: Range): readonly RegistryEntry[] {
    const number = Number.parseInt(range, 16);
    const entries =
      this.#entriesByRange.get(range) ??
      (range.length === 2
        ? [...this.#digest.keysIn(number)].flatMap((key) => this.#registry.entry(key) ?? [])
        : this.entriesIn(range.slice(0, -1)).filter(
            ({ place }) => place >> (PLACE_BITS - 4 * range.length) === number,
          ));
    this.#entriesByRange.set(range, entries);
    return entries;
  }

  /** A part of a bucket hashes its records' content hashes, in the order of their keys. */
  hashOf(range: Range): string {
    if (range.length === 2) return shortHashOf(this.#digest.hashOf(Number.parseInt(range, 16)));
    const sorted = [...this.entriesIn(range)].sort((a, b) => (a.key < b.key ? -1 : 1));
    return shortHashOf(this.#crypto.sha256(concatBytes(...sorted.map(({ hash }) => hash))));
  }

  isLarge(range: Range): boolean {
    return range.length < MOST_DIGITS && this.entriesIn(range).length > MOST_LISTED;
  }
}
