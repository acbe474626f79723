import { etc } from "@noble/ed25519";
import { FIELD, montgomery } from "./noble-crypto.ts";

/** Curve25519 (RFC 7748 section 5). The library's ready-made `x25519` would add a second Edwards curve to a web page. */
const curve = montgomery({
  P: FIELD,
  type: "x25519",
  powPminus2: (x) => etc.invert(x, FIELD),
  adjustScalarBytes: (bytes) => bytes.map((byte, at) => (at === 0 ? byte & 248 : at === 31 ? (byte & 127) | 64 : byte)),
});

/** The public key of a 32-byte secret (RFC 7748 section 6.1). */
export function x25519PublicKey(secret: Uint8Array): Uint8Array {
  return curve.getPublicKey(secret);
}

/** Returns the shared secret (RFC 7748 section 6.1), or `undefined` if the public key has small order. */
export function x25519(secret: Uint8Array, publicKey: Uint8Array): Uint8Array | undefined {
  try {
    return curve.getSharedSecret(secret, publicKey);
  } catch {
    return undefined;
  }
}
