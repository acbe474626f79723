import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { concatBytes, lengthPrefixed } from "../../../src/encoding/framing.ts";
import { Digest, SHORT_HASH_BYTES } from "../../../src/registry/digest.ts";

const sha256 = (bytes: Uint8Array) => new Uint8Array(createHash("sha256").update(bytes).digest());

test("a bucket hashes its records as the protocol frames them, up to the longest key and version", () => {
  const keys = ["a|peer_1|x", `${"k".repeat(63)}!|peer_${"0".repeat(26)}|${"i".repeat(128)}`];
  const version = Number.MAX_SAFE_INTEGER;
  const hash = sha256(Uint8Array.of(1));
  const digest = new Digest({ sha256 });
  for (const key of keys.toReversed())
    digest.put(0, { key, record: { version }, hashText: String.fromCharCode(...hash) });
  const framed = concatBytes(...keys.flatMap((key) => [lengthPrefixed(key, String(version)), hash]));
  expect(digest.shortHashes()[0]).toEqual(sha256(framed).subarray(0, SHORT_HASH_BYTES));
});
