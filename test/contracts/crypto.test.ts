import * as nodeCrypto from "node:crypto";
import { readFileSync } from "node:fs";
import { type Crypto, cryptoFromNode, nobleCrypto, verifySignature } from "@arctic/core";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";

interface SignatureVector {
  readonly name: string;
  readonly public_key: string;
  readonly message: string;
  readonly signature: string;
  readonly valid: boolean;
}

const bytes = (length: number) => fc.uint8Array({ minLength: length, maxLength: length });
const message = fc.uint8Array({ maxLength: 300 });
const providers: [string, Crypto][] = [
  ["noble", nobleCrypto],
  ["node:crypto", cryptoFromNode(nodeCrypto)],
];

describe.each(providers)("%s as a provider of core", (_, crypto) => {
  it("verifies what it signed under the key that it derives", async () => {
    await fc.assert(
      fc.property(bytes(32), message, (secretKey, text) => {
        const signature = crypto.sign(secretKey, text);
        expect(signature).toHaveLength(64);
        expect(verifySignature(crypto.publicKeyOf(secretKey), text, signature, crypto)).toBe(true);
      }),
      { numRuns: 60 },
    );
  });

  it("makes the keys, signatures and hashes that noble makes, as plain bytes", async () => {
    await fc.assert(
      fc.property(bytes(32), message, (secretKey, text) => {
        for (const [mine, nobles] of [
          [crypto.publicKeyOf(secretKey), nobleCrypto.publicKeyOf(secretKey)],
          [crypto.sign(secretKey, text), nobleCrypto.sign(secretKey, text)],
          [crypto.sha256(text), nobleCrypto.sha256(text)],
        ]) {
          expect(mine).toEqual(nobles);
          expect(Object.getPrototypeOf(mine)).toBe(Uint8Array.prototype);
        }
      }),
      { numRuns: 60 },
    );
  });

  it("refuses a signature with one bit flipped", async () => {
    await fc.assert(
      fc.property(bytes(32), message, fc.nat(511), (secretKey, text, bit) => {
        const signature = crypto.sign(secretKey, text);
        signature[bit >> 3] = (signature[bit >> 3] ?? 0) ^ (1 << (bit & 7));
        expect(crypto.verify(crypto.publicKeyOf(secretKey), text, signature)).toBe(false);
      }),
      { numRuns: 60 },
    );
  });

  it("answers false for keys that are not curve points, and never throws", async () => {
    await fc.assert(
      fc.property(bytes(32), message, bytes(64), (publicKey, text, signature) => {
        expect(crypto.verify(publicKey, text, signature)).toBe(false);
      }),
      { numRuns: 60 },
    );
  });

  it.each(signatureVectors())("checks the vector: $name", ({ public_key, message, signature, valid }) => {
    const verdict = verifySignature(fromHex(public_key), fromHex(message), fromHex(signature), crypto);
    expect(verdict).toBe(valid);
  });

  it("gives different random bytes each time", () => {
    const one = crypto.randomBytes(32);
    const other = crypto.randomBytes(32);
    expect([one.length, other.length]).toEqual([32, 32]);
    expect(one).not.toEqual(other);
  });
});

describe("cryptoFromNode", () => {
  it("rejects a key of the wrong length", () => {
    const crypto = cryptoFromNode(nodeCrypto);
    expect(() => crypto.sign(new Uint8Array(31), Uint8Array.of())).toThrow(/32 bytes/);
    expect(crypto.verify(new Uint8Array(33), Uint8Array.of(), new Uint8Array(64))).toBe(false);
  });
});

function signatureVectors(): readonly SignatureVector[] {
  const file = new URL("../conformance/vectors/signatures.json", import.meta.url);
  return JSON.parse(readFileSync(file, "utf8")).cases;
}

function fromHex(hex: string): Uint8Array {
  return new Uint8Array(Buffer.from(hex, "hex"));
}
