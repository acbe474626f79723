import { nobleCrypto } from "@arctic/core";

export function sha256Of(text: string): Uint8Array {
  return nobleCrypto.sha256(new TextEncoder().encode(text));
}

/** Returns the first digits of a text's hash, in hexadecimal. */
export function shortHashOf(text: string, digits: number): string {
  const bytes = sha256Of(text).subarray(0, digits / 2);
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}
