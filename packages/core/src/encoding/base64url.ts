const ALPHABET = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
const VALUE_BY_CODE = Int8Array.from({ length: 128 }, (_, code) => ALPHABET.indexOf(String.fromCharCode(code)));

/**
 * Base64url without padding (RFC 4648 section 5).
 * @example
 * ```ts
 * const public_key = base64urlFromBytes(identity.publicKey);
 * ```
 */
export function base64urlFromBytes(bytes: Uint8Array): string {
  let text = "";
  for (let bit = 0; bit < bytes.length * 8; bit += 6) {
    const pair = ((bytes[bit >> 3] ?? 0) << 8) | (bytes[(bit >> 3) + 1] ?? 0);
    text += ALPHABET.charAt((pair >> (10 - (bit % 8))) & 63);
  }
  return text;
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
  const bytes = new Uint8Array(Math.floor((text.length * 3) / 4));
  let pending = 0;
  let pendingBits = 0;
  let at = 0;
  for (let index = 0; index < text.length; index += 1) {
    const value = VALUE_BY_CODE[text.charCodeAt(index)] ?? -1;
    if (value < 0) return undefined;
    pending = (pending << 6) | value;
    pendingBits += 6;
    if (pendingBits < 8) continue;
    pendingBits -= 8;
    bytes[at++] = pending >> pendingBits;
    pending &= (1 << pendingBits) - 1;
  }
  // A left-over character, or left-over bits other than zero, would be a second spelling of the same bytes.
  return pendingBits < 6 && pending === 0 ? bytes : undefined;
}
