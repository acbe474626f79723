// The cipher and the Montgomery ladder are also imported here. In this order, the libraries compress best in a bundle.
export { ChaCha20Poly1305 } from "@stablelib/chacha20poly1305";

import { etc, getPublicKey, hashes, Point, sign } from "@noble/ed25519";
import { hmac } from "@noble/hashes/hmac.js";
import { sha256 as nobleSha256, sha512 } from "@noble/hashes/sha2.js";
import { concatBytes, equalBytes } from "../encoding/framing.ts";
import type { Crypto } from "./crypto.ts";

export { montgomery } from "@noble/curves/abstract/montgomery.js";

hashes.sha512 = sha512;

/** The default provider: pure JavaScript, runs in every runtime. About ten times slower than node:crypto. */
export const nobleCrypto: Crypto = {
  sign: (secretKey, message) => sign(message, secretKey),
  verify: verifyCofactorless,
  isTorsionFree,
  publicKeyOf: (secretKey) => getPublicKey(secretKey),
  sha256,
  randomBytes: (length) => etc.randomBytes(length),
};

/** SHA-256 (FIPS 180-4), 32 bytes. */
export function sha256(bytes: Uint8Array): Uint8Array {
  return nobleSha256(bytes);
}

/** HMAC with SHA-256 (RFC 2104), 32 bytes. */
export function hmacSha256(key: Uint8Array, bytes: Uint8Array): Uint8Array {
  return hmac(nobleSha256, key, bytes);
}

/**
 * Verifies without the cofactor, as OpenSSL does: the encoding of [S]B - [k]A must equal R (RFC 8032 section 5.1.7).
 * noble's own `verify` multiplies by the cofactor, and two peers that disagree about a signature would never converge.
 */
function verifyCofactorless(publicKey: Uint8Array, message: Uint8Array, signature: Uint8Array): boolean {
  try {
    const rBytes = signature.subarray(0, 32);
    const s = littleEndian(signature.subarray(32, 64));
    const k = littleEndian(sha512(concatBytes(rBytes, publicKey, message))) % GROUP_ORDER;
    const kA = Point.fromBytes(publicKey).multiplyUnsafe(k);
    return equalBytes(Point.BASE.multiplyUnsafe(s).subtract(kA).toBytes(), rBytes);
  } catch {
    return false;
  }
}

/** True if the encoded point is in the prime-order subgroup. */
export function isTorsionFree(publicKey: Uint8Array): boolean {
  try {
    return Point.fromBytes(publicKey).isTorsionFree();
  } catch {
    return false;
  }
}

/** p = 2^255 − 19, and L, the order of the base point (RFC 8032 section 5.1). */
export const { p: FIELD, n: GROUP_ORDER } = Point.CURVE();

/** Reads an unsigned number. The length must be a multiple of eight bytes. */
export function littleEndian(bytes: Uint8Array): bigint {
  const words = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let value = 0n;
  for (let at = bytes.length - 8; at >= 0; at -= 8) value = (value << 64n) | words.getBigUint64(at, true);
  return value;
}
