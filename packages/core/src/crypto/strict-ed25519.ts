import type { Crypto } from "./crypto.ts";
import { FIELD, GROUP_ORDER, isTorsionFree, littleEndian, nobleCrypto } from "./noble-crypto.ts";

/**
 * The rule by which every Arctic peer checks a signature, whatever its crypto provider. It checks the lengths,
 * canonical A and R, neither of small order, S below L, and
 * then the provider's cofactorless equation.
 * Source: RFC 8032 section 5.1.7; Chalkias, Garillot, Nikolaenko, "Taming the many EdDSAs" (2020).
 * @param publicKey 32 bytes
 * @param signature 64 bytes, R || S
 * @example
 * ```ts
 * const signature = crypto.sign(alice.secretKey, message);
 * console.log(verifySignature(alice.publicKey, message, signature));
 * ```
 */
export function verifySignature(
  publicKey: Uint8Array,
  message: Uint8Array,
  signature: Uint8Array,
  provider: Pick<Crypto, "verify"> = nobleCrypto,
): boolean {
  if (publicKey.length !== 32 || signature.length !== 64) return false;
  if (!isStrictPoint(publicKey) || !isStrictPoint(signature.subarray(0, 32))) return false;
  return littleEndian(signature.subarray(32)) < GROUP_ORDER && provider.verify(publicKey, message, signature);
}

/** True if a new key is acceptable: canonical, not of small order, free of torsion. Takes about a millisecond. */
export function isAcceptableKey(publicKey: Uint8Array, provider: Pick<Crypto, "isTorsionFree"> = nobleCrypto): boolean {
  if (publicKey.length !== 32 || !isStrictPoint(publicKey)) return false;
  return provider.isTorsionFree?.(publicKey) ?? isTorsionFree(publicKey);
}

const ORDER_8_Y = 0x05fc536d880238b13933c6d305acdfd5f098eff289f4c345b027b2c28f95e826n;
/** The y coordinates of the eight points of small order. */
const SMALL_ORDER_Y = [0n, 1n, FIELD - 1n, ORDER_8_Y, FIELD - ORDER_8_Y];

/**
 * True if the encoding is canonical and the point does not have small order. The sign bit is ignored: it can be
 * non-canonical only for x = 0, and both such points have small order.
 */
function isStrictPoint(bytes: Uint8Array): boolean {
  const y = littleEndian(bytes) % 2n ** 255n;
  return y < FIELD && !SMALL_ORDER_Y.includes(y);
}
