import { etc } from "@noble/ed25519";
import { base64urlFromBytes } from "../encoding/base64url.ts";
import { equalBytes } from "../encoding/framing.ts";
import type { Crypto } from "./crypto.ts";
import { FIELD, GROUP_ORDER, isTorsionFree, littleEndian } from "./noble-crypto.ts";

/** The parts of `node:crypto` that are used, without Node's types. Pass the module itself. */
export interface NodeCryptoModule {
  createPrivateKey(input: never): unknown;
  createPublicKey(input: never): unknown;
  sign(algorithm: null, message: Uint8Array, key: never): Uint8Array;
  verify(algorithm: null, message: Uint8Array, key: never, signature: Uint8Array): boolean;
  diffieHellman(keys: never): Uint8Array;
  hash(algorithm: "sha256", bytes: Uint8Array, encoding: "buffer"): Uint8Array;
  randomBytes(length: number): Uint8Array;
}

/** The last byte of each algorithm's object identifier (RFC 8410 section 3). */
const X25519 = 0x6e;
const ED25519 = 0x70;
const MOST_PARSED_KEYS = 2048;

/**
 * A provider over Node's own `node:crypto` (OpenSSL), some ten times as fast as noble: `cryptoFromNode(await
 * import("node:crypto"))`. Core's strict rule (RFC 8032, 5.1.7, without its leniencies) runs before `verify`, so that
 * both accept the same signatures.
 * @example
 * ```ts
 * import * as nodeCrypto from "node:crypto";
 * const crypto = cryptoFromNode(nodeCrypto);
 * ```
 */
export function cryptoFromNode(node: NodeCryptoModule): Crypto {
  const privateKeyFrom = parsedOnce((key) => node.createPrivateKey(pkcs8(ED25519, key)));
  const publicKeyFrom = parsedOnce((key) => node.createPublicKey(spki(ED25519, key)));
  return {
    sign: (key, message) => new Uint8Array(node.sign(null, message, privateKeyFrom(key))),
    verify: (key, message, signature) => {
      try {
        return node.verify(null, message, publicKeyFrom(key), signature);
      } catch {
        return false;
      }
    },
    isTorsionFree: (key) => isTorsionFreeByX25519(node, key),
    publicKeyOf: (key) => {
      // Deno derives a public key only from a key object.
      const publicKey = node.createPublicKey(privateKeyFrom(key)) as {
        export(as: { format: "der"; type: "spki" }): Uint8Array;
      };
      return new Uint8Array(publicKey.export({ format: "der", type: "spki" }).subarray(-32));
    },
    sha256: (bytes) => new Uint8Array(node.hash("sha256", bytes, "buffer")),
    randomBytes: (length) => new Uint8Array(node.randomBytes(length)),
  };
}

/**
 * Caches the key objects that `parse` returns. Node takes longer to parse a key than to use it, and a few keys sign
 * most records.
 */
function parsedOnce(parse: (key: Uint8Array) => unknown): (key: Uint8Array) => never {
  const parsed = new Map<string, unknown>();
  return (key) => {
    const name = base64urlFromBytes(key);
    if (!parsed.has(name)) {
      if (parsed.size === MOST_PARSED_KEYS) parsed.clear();
      parsed.set(name, parse(key));
    }
    return parsed.get(name) as never;
  };
}

/**
 * Checks for torsion with OpenSSL's X25519, because the scalar multiplication is most of the work when many peers join.
 * A key is P + T, where P has prime order L and T has small order. X25519's clamping leaves the scalar 5L − 1
 * unchanged. The scalar is a multiple of 8, so the product is −P, which has the key's own u coordinate only if T is
 * zero.
 */
function isTorsionFreeByX25519(node: NodeCryptoModule, key: Uint8Array): boolean {
  try {
    const u = montgomeryU(littleEndian(key) % 2n ** 255n);
    const privateKey = node.createPrivateKey(pkcs8(X25519, bytesOf(5n * GROUP_ORDER - 1n)));
    const publicKey = node.createPublicKey(spki(X25519, u));
    return equalBytes(node.diffieHellman({ privateKey, publicKey } as never), u);
  } catch {
    // The key has small order, or the runtime lacks X25519.
    return isTorsionFree(key);
  }
}

/** u = (1 + y) / (1 − y), little-endian (RFC 7748 section 4.1). Throws for y = 1. */
function montgomeryU(y: bigint): Uint8Array {
  return bytesOf(etc.mod((1n + y) * etc.invert(etc.mod(1n - y), FIELD)));
}

/** 32 bytes, little-endian. */
function bytesOf(value: bigint): Uint8Array {
  return Uint8Array.from({ length: 32 }, (_, index) => Number((value >> BigInt(8 * index)) & 255n));
}

function spki(algorithm: number, key: Uint8Array): never {
  return der("spki", [0x30, 0x2a, 0x30, 5, 6, 3, 0x2b, 0x65, algorithm, 3, 0x21, 0], key);
}

function pkcs8(algorithm: number, key: Uint8Array): never {
  return der("pkcs8", [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, algorithm, 4, 0x22, 4, 0x20], key);
}

/** Prefixes a raw key with its DER header (RFC 8410), in the form that Node reads. */
function der(type: "spki" | "pkcs8", head: readonly number[], raw: Uint8Array): never {
  if (raw.length !== 32) throw new RangeError("an Ed25519 key has 32 bytes");
  return { key: Uint8Array.of(...head, ...raw), format: "der", type } as never;
}
