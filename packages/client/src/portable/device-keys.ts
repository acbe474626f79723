import { nobleCrypto } from "@arctic/core";
import { wireguardPublicKey } from "@arctic/core/access";
import { toBase64 } from "@exodus/bytes/base64.js";

/** Generates a device's key pair. The private key is in WireGuard's format, and is meant only for the device's file. */
export function createDeviceKeys(): { readonly privateKey: string; readonly public_key: string } {
  const secret = nobleCrypto.randomBytes(32);
  return { privateKey: toBase64(secret), public_key: wireguardPublicKey(secret) };
}
