import { hash } from "node:crypto";
import type { Crypto } from "@arctic/core";
import type { Random } from "@arctic/testkit/base/random.ts";

/** Secret keys by public key, for all runs in this process. `verify` needs them. */
const secretByPublicKey = new Map<string, Uint8Array>();

/**
 * A fast substitute for Ed25519. A signature is a SHA-256 hash of the secret key and the message, encoded so that it
 * passes the strict signature rules. Ed25519 has its own tests.
 */
export function createFakeCrypto(random: Random): Crypto {
  return {
    sign: signatureOf,
    verify: (publicKey, message, signature) => {
      const secretKey = secretByPublicKey.get(latin1(publicKey));
      return secretKey !== undefined && latin1(signatureOf(secretKey, message)) === latin1(signature);
    },
    isTorsionFree: (publicKey) => secretByPublicKey.has(latin1(publicKey)),
    publicKeyOf: (secretKey) => {
      const publicKey = point(sha256(secretKey));
      secretByPublicKey.set(latin1(publicKey), secretKey);
      return publicKey;
    },
    sha256,
    randomBytes: (length) => random.bytes(length),
  };
}

function signatureOf(secretKey: Uint8Array, message: Uint8Array): Uint8Array {
  const digest = sha256(Buffer.concat([secretKey, message]));
  const signature = new Uint8Array(64);
  signature.set(point(digest));
  signature.set(digest, 32);
  // Keep S below the group order.
  signature[63] = 0;
  return signature;
}

/** Bytes that look like a canonical point encoding: y is below 2^254. */
function point(bytes: Uint8Array): Uint8Array {
  const copy = bytes.slice();
  copy[31] = (copy[31] ?? 0) & 0x3f;
  return copy;
}

function sha256(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(hash("sha256", bytes, "buffer"));
}

function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
}
