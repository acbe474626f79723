import { createHash } from "node:crypto";
import { base64urlFromBytes, type Crypto } from "@arctic/core";

/** Creates a client's secret: 256 random bits. The client's key is derived from it. */
export function createSecret(crypto: Pick<Crypto, "randomBytes">): string {
  return `sec_${base64urlFromBytes(crypto.randomBytes(32))}`;
}

/** SHA-256 of a secret's text. A plain hash is enough, because the secret has 256 random bits. */
export function hashSecret(secret: string): Uint8Array {
  return new Uint8Array(createHash("sha256").update(secret, "utf8").digest());
}
