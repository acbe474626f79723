import { etc, Point } from "@noble/ed25519";
import { FIELD, littleEndian } from "./noble-crypto.ts";

/** The public key of a 32-byte secret: X25519 of the base point (RFC 7748 section 6.1). */
export function x25519PublicKey(secret: Uint8Array): Uint8Array {
  return encoded(Point.BASE.clearCofactor().multiply(scalarOf(secret)));
}

/**
 * The secret that two keys share (RFC 7748 section 6.1). `undefined` for a key that no secret has: one of small order, or one
 * that is not on the curve.
 *
 * Computes on the Edwards form of the same curve (RFC 7748 section 4.1), so that core needs no second curve library.
 */
export function x25519(secret: Uint8Array, publicKey: Uint8Array): Uint8Array | undefined {
  const u = littleEndian(publicKey) % 2n ** 255n;
  if (etc.mod(u + 1n) === 0n) return undefined;
  let point: Point;
  try {
    const y = etc.mod((u - 1n) * etc.invert(etc.mod(u + 1n), FIELD));
    point = Point.fromBytes(bytesOf(y)).clearCofactor();
  } catch {
    return undefined;
  }
  return point.is0() ? undefined : encoded(point.multiply(scalarOf(secret)));
}

/**
 * The clamped secret (RFC 7748 section 5), divided by the cofactor 8. The points are multiplied by the cofactor first. The
 * quotient is below the group's order, and never 0.
 */
function scalarOf(secret: Uint8Array): bigint {
  if (secret.length !== 32) throw new RangeError("an X25519 secret has 32 bytes");
  return ((littleEndian(secret) % 2n ** 254n) + 2n ** 254n) / 8n;
}

function encoded(point: Point): Uint8Array {
  return montgomeryU(point.toAffine().y);
}

/** u = (1 + y) / (1 − y), little-endian (RFC 7748 section 4.1). Throws for y = 1. */
export function montgomeryU(y: bigint): Uint8Array {
  return bytesOf(etc.mod((1n + y) * etc.invert(etc.mod(1n - y), FIELD)));
}

/** 32 bytes, little-endian. */
export function bytesOf(value: bigint): Uint8Array {
  return Uint8Array.from({ length: 32 }, (_, index) => Number((value >> BigInt(8 * index)) & 255n));
}
