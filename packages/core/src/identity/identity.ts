import type { Millis } from "../base/time.ts";
import type { Crypto } from "../crypto/crypto.ts";
import { utf8FromText } from "../encoding/utf8.ts";
import {
  type ClientId,
  doesIdCommitToKey,
  idFromKey,
  mintedAt,
  type OperatorKeyId,
  type PeerId,
  peerIdFromKey,
} from "./id.ts";

/** A peer's own id and keys. The secret key is 32 bytes (RFC 8032 seed) and never leaves the host. */
export interface Identity {
  readonly peerId: PeerId;
  readonly publicKey: Uint8Array;
  readonly secretKey: Uint8Array;
}

/**
 * Creates a key pair and the id that commits to it. `now`, in milliseconds, becomes the id's time part.
 *
 * @example
 * ```ts
 * const { peerId, publicKey, secretKey } = createIdentity(nobleCrypto, Date.now());
 * ```
 */
export function createIdentity(crypto: Crypto, now: Millis): Identity {
  const secretKey = crypto.randomBytes(32);
  const publicKey = crypto.publicKeyOf(secretKey);
  return { peerId: peerIdFromKey(crypto, publicKey, now), publicKey, secretKey };
}

/** One key of an operator. It is derived from a client's secret, which never has to leave the operator's machine. */
export interface OperatorKey {
  readonly keyId: OperatorKeyId;
  /** The client that the key belongs to. */
  readonly clientId: ClientId;
  readonly publicKey: Uint8Array;
  readonly secretKey: Uint8Array;
}

/**
 * Derives a key from a client's secret: the Ed25519 seed is SHA-256("arctic/operator/v1" 0x00 secret). Without
 * `clientId` it is the first key of a
 * new client, created at `now` (milliseconds).
 * @param secret at least 256 random bits, as text
 * @example
 * ```ts
 * const secret = base64urlFromBytes(crypto.randomBytes(32));
 * const operator = operatorKeyFrom(crypto, secret, { now: Date.now() });
 * ```
 */
export function operatorKeyFrom(
  crypto: Pick<Crypto, "sha256" | "publicKeyOf">,
  secret: string,
  client: { readonly clientId: ClientId } | { readonly now: Millis },
): OperatorKey {
  const secretKey = crypto.sha256(utf8FromText(`arctic/operator/v1\u0000${secret}`));
  const publicKey = crypto.publicKeyOf(secretKey);
  if (!("clientId" in client)) {
    const clientId = idFromKey("cli", crypto, publicKey, client.now);
    return { keyId: clientId, clientId, publicKey, secretKey };
  }
  const { clientId } = client;
  const isFirst = doesIdCommitToKey(crypto, clientId, publicKey);
  // A later key's id reuses the timestamp of its client's id, so that the client id and the secret determine the key's
  // id.
  const keyId = isFirst ? clientId : idFromKey("rot", crypto, publicKey, mintedAt(clientId));
  return { keyId, clientId, publicKey, secretKey };
}
