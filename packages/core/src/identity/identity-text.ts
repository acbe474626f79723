/** Writes an identity as one line of text, for a file or a secret store, and reads it again. */
import type { Crypto } from "../crypto/crypto.ts";
import { base64urlFromBytes, bytesFromBase64url } from "../encoding/base64url.ts";
import { doesIdCommitToKey, isId } from "./id.ts";
import type { Identity } from "./identity.ts";

/**
 * Returns the id and the secret key as one line. Protect the text like an SSH key.
 * @example
 * ```ts
 * writeFileSync("identity.txt", textFromIdentity(identity), { mode: 0o600 });
 * ```
 */
export function textFromIdentity({ peerId, secretKey }: Identity): string {
  return `${peerId}:${base64urlFromBytes(secretKey)}`;
}

/**
 * Reads the result of `textFromIdentity`, and ignores white space around it. Throws an Error if the text is cut off or
 * its key does not belong to its id.
 * @example
 * ```ts
 * const identity = identityFromText(nobleCrypto, readFileSync("identity.txt", "utf8"));
 * ```
 */
export function identityFromText(crypto: Pick<Crypto, "sha256" | "publicKeyOf">, text: string): Identity {
  const [, peerId, key = ""] = /^(\w+):([\w-]{43})$/.exec(text.trim()) ?? [];
  const secretKey = bytesFromBase64url(key);
  if (isId("peer", peerId) && secretKey !== undefined) {
    const publicKey = crypto.publicKeyOf(secretKey);
    if (doesIdCommitToKey(crypto, peerId, publicKey)) return { peerId, publicKey, secretKey };
  }
  throw new Error("the saved identity is damaged or incomplete: restore the text that textFromIdentity returned");
}
