/**
 * Encrypts a gateway's private key for devices to another gateway: X25519 between their static transfer keys, HKDF-SHA-256
 * (RFC 5869) and ChaCha20-Poly1305. The cipher's key depends on the public half of the plaintext, so each cipher key encrypts one
 * plaintext, and a constant nonce is safe. docs/internals/protocol.md has the format.
 */
import { ChaCha20Poly1305, hmacSha256 } from "../../crypto/noble-crypto.ts";
import { x25519, x25519PublicKey } from "../../crypto/x25519.ts";
import { base64urlFromBytes, bytesFromBase64url } from "../../encoding/base64url.ts";
import { concatBytes, lengthPrefixed } from "../../encoding/framing.ts";
import { utf8FromText } from "../../encoding/utf8.ts";
import type { PeerId } from "../../identity/id.ts";

/** One transfer, as one of its two ends sees it. */
export interface KeyTransfer {
  readonly sender: PeerId;
  readonly recipient: PeerId;
  /** The public half of the transferred key, base64url. */
  readonly publicKey: string;
  /** This end's private transfer key, 32 bytes. */
  readonly ownSecret: Uint8Array;
  /** The other end's public transfer key, base64url. */
  readonly otherKey: string;
}

const PURPOSE = "arctic/device-key-transfer/v1";
const NONCE_BYTES = 12;

/** Returns the ciphertext in base64url. Returns `undefined` if the recipient's key is invalid, or the two halves do not match. */
export function sealDeviceKey(transfer: KeyTransfer, privateKey: Uint8Array): string | undefined {
  if (!isPrivateHalf(privateKey, transfer)) return undefined;
  const sealed = cipherOf(transfer)?.seal(new Uint8Array(NONCE_BYTES), privateKey);
  return sealed && base64urlFromBytes(sealed);
}

/** Returns the private key. Returns `undefined` unless this sender has sealed this key for this recipient. */
export function openDeviceKey(transfer: KeyTransfer, sealed: string): Uint8Array | undefined {
  const bytes = bytesFromBase64url(sealed);
  const privateKey = bytes && cipherOf(transfer)?.open(new Uint8Array(NONCE_BYTES), bytes);
  return privateKey && isPrivateHalf(privateKey, transfer) ? privateKey : undefined;
}

function isPrivateHalf(privateKey: Uint8Array, { publicKey }: KeyTransfer): boolean {
  return privateKey.length === 32 && base64urlFromBytes(x25519PublicKey(privateKey)) === publicKey;
}

function cipherOf({ sender, recipient, publicKey, ownSecret, otherKey }: KeyTransfer): ChaCha20Poly1305 | undefined {
  const other = bytesFromBase64url(otherKey);
  const shared = other && x25519(ownSecret, other);
  if (shared === undefined) return undefined;
  const extracted = hmacSha256(utf8FromText(PURPOSE), shared);
  const info = lengthPrefixed(sender, recipient, publicKey);
  return new ChaCha20Poly1305(hmacSha256(extracted, concatBytes(info, Uint8Array.of(1))));
}
