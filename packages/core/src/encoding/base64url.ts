import { fromBase64url, toBase64url } from "@exodus/bytes/base64.js";

/**
 * Base64url without padding (RFC 4648 section 5).
 * @example
 * ```ts
 * const public_key = base64urlFromBytes(identity.publicKey);
 * ```
 */
export function base64urlFromBytes(bytes: Uint8Array): string {
  return toBase64url(bytes);
}

/**
 * Decodes base64url. Returns `undefined` if the text is padded, has a character outside the alphabet, or is not
 * canonical.
 * @example
 * ```ts
 * const publicKey = bytesFromBase64url(record.key);
 * ```
 */
export function bytesFromBase64url(text: string): Uint8Array | undefined {
  try {
    return fromBase64url(text);
  } catch {
    return undefined;
  }
}
