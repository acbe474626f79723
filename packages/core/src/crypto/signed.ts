import { base64urlFromBytes, bytesFromBase64url } from "../encoding/base64url.ts";
import { canonicalJson } from "../encoding/canonical-json.ts";
import type { JsonObject } from "../encoding/json.ts";
import { utf8FromText } from "../encoding/utf8.ts";
import type { Crypto } from "./crypto.ts";
import { verifySignature } from "./strict-ed25519.ts";

/**
 * The purpose of a signature. It is part of the signed bytes, so a signature for one purpose is invalid for every
 * other.
 */
export type Purpose =
  | "record"
  | "license"
  | "voucher"
  | "succession"
  | "hand-over"
  | "succession-question"
  | "license-transfer"
  | "bootstrap";

/**
 * `arctic/<purpose>/v1` 0x00 canonicalJson(object without its `signature`). Throws if the object has no canonical JSON.
 */
export function signedBytes(purpose: Purpose, object: JsonObject): Uint8Array {
  const { signature: _, ...unsigned } = object;
  return utf8FromText(`arctic/${purpose}/v1\u0000${canonicalJson(unsigned)}`);
}

/** Returns the label followed by a zero byte: the domain separator at the start of all signed and hashed data. */
export function domain(label: string): Uint8Array {
  return utf8FromText(`${label}\u0000`);
}

export function signObject<T extends JsonObject>(
  crypto: Pick<Crypto, "sign">,
  purpose: Purpose,
  secretKey: Uint8Array,
  object: T,
): T & { readonly signature: string } {
  return { ...object, signature: base64urlFromBytes(crypto.sign(secretKey, signedBytes(purpose, object))) };
}

/**
 * True if the key signed this object for this purpose, by the strict rule. `bytes` are the signed bytes, if the caller
 * has them.
 */
export function isSignedBy(
  crypto: Pick<Crypto, "verify">,
  purpose: Purpose,
  publicKey: Uint8Array,
  object: JsonObject,
  bytes: Uint8Array = signedBytes(purpose, object),
): boolean {
  const signature = typeof object.signature === "string" ? bytesFromBase64url(object.signature) : undefined;
  return signature !== undefined && verifySignature(publicKey, bytes, signature, crypto);
}

/** Like `isSignedBy`, for a document that keeps unknown fields. Returns false if the document has no canonical JSON. */
export function isDocumentSignedBy(
  crypto: Pick<Crypto, "verify">,
  purpose: Purpose,
  publicKey: Uint8Array,
  document: object,
): boolean {
  try {
    return isSignedBy(crypto, purpose, publicKey, document as JsonObject);
  } catch {
    return false;
  }
}
