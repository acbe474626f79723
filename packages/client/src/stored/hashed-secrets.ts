/**
 * Serves credentials from 0.1. Peers have no key for such a credential, only the hash of its secret. The upgrade gives
 * it a stand-in: an ordinary credential with the same scopes.
 */
import { createHash } from "node:crypto";
import { type ClientId, type Crypto, isId, mintedAt, type OperatorKey, operatorKeyFrom } from "@arctic/core";

/** How a signer has to change. The credential that ran the upgrade has a new id, and all others send their secret. */
export type SignerChange =
  { readonly type: "new_id"; readonly operator: OperatorKey } | { readonly type: "send_secret" };

/** Returns the hash that 0.1 stored for a secret. Every 0.1 peer knows this hash, so it must not grant any access. */
export function oldHashOf(secret: string): string {
  return createHash("sha256").update(secret, "utf8").digest("base64url");
}

/** Proves that a client or an agent knows the hash of a 0.1 secret, without revealing the hash. */
export function proofOfOldHash(prover: "client" | "agent", hash: string): string {
  return oldHashOf(`arctic/old-secret/${prover}\u0000${hash}`);
}

/**
 * Reads the details of a refused token. Returns `undefined` if they do not apply. The secret is sent only to an agent
 * that proves that it holds the secret's hash, and agents never get the hash of a later secret.
 */
export function signerChangeFor(
  crypto: Crypto,
  operator: OperatorKey,
  secret: string,
  details: unknown,
): SignerChange | undefined {
  // An id that commits to its key is from 0.2 or later.
  if (operator.keyId === operator.clientId) return undefined;
  const { client_id, old_secret_proof } = (details ?? {}) as Readonly<Record<string, unknown>>;
  const upgraded = operatorKeyFrom(crypto, secret, { now: mintedAt(operator.clientId) });
  if (client_id === upgraded.clientId) return { type: "new_id", operator: upgraded };
  return old_secret_proof === proofOfOldHash("agent", oldHashOf(secret)) ? { type: "send_secret" } : undefined;
}

/**
 * Returns the id under which a credential is revoked. A 0.1 credential is revoked through its stand-in, whose id has
 * the same timestamp.
 * @param proposed the id that the agent asks to be signed
 */
export function idToRevoke(clientId: ClientId, proposed: unknown): ClientId {
  return isId("cli", proposed) && mintedAt(proposed) === mintedAt(clientId) ? proposed : clientId;
}
