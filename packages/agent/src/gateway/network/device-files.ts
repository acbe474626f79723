/** The key and the port with which a gateway serves devices. */
import { createHash } from "node:crypto";
import type { Identity } from "@arctic/core";

/**
 * Derives the private key for devices from the peer's own key, so it lasts as long as the peer, even across a backup
 * and restore.
 */
export function deviceKeyOf({ secretKey }: Identity): Buffer {
  const key = createHash("sha256").update("arctic/device-key/v1\0").update(secretKey).digest();
  // Clamped (RFC 7748 section 5), as WireGuard reports it.
  return Buffer.from(key.map((byte, at) => (at === 0 ? byte & 248 : at === 31 ? (byte & 127) | 64 : byte)));
}
