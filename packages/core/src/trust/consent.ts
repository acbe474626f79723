import type { Crypto } from "../crypto/crypto.ts";
import { domain } from "../crypto/signed.ts";
import { verifySignature } from "../crypto/strict-ed25519.ts";
import { base64urlFromBytes, bytesFromBase64url } from "../encoding/base64url.ts";
import { concatBytes, lengthPrefixed } from "../encoding/framing.ts";
import { type ClientId, doesIdCommitToKey, isId, type OperatorKeyId, type PeerId } from "../identity/id.ts";
import type { Credential, OwnAdmission, Rotation } from "./decision.ts";

/** The consent of a new key, or of a peer, to belong to a client, by the decision of another key. */
export interface Consent {
  readonly keyId: OperatorKeyId | PeerId;
  readonly clientId: ClientId;
  readonly decidedBy: OperatorKeyId;
}

/**
 * Signs a consent with the new key, base64url. Without consent one operator could claim another's key for a client of
 * its own.
 */
export function signConsent(crypto: Pick<Crypto, "sign">, secretKey: Uint8Array, consent: Consent): string {
  return base64urlFromBytes(crypto.sign(secretKey, consentBytes(consent)));
}

/** True if the key that a decision names fits the decision's id, and signed the consent. */
export function isConsented(
  crypto: Pick<Crypto, "sha256" | "verify">,
  { id, owner, body }: Credential | Rotation | OwnAdmission,
): boolean {
  const key = bytesFromBase64url(body.public_key);
  const signature = bytesFromBase64url(body.consent);
  const clientId = isId("cli", id) ? id : "client_id" in body ? body.client_id : undefined;
  if (key === undefined || signature === undefined || !isId("cli", clientId)) return false;
  if (!doesIdCommitToKey(crypto, id, key)) return false;
  return verifySignature(key, consentBytes({ keyId: id, clientId, decidedBy: owner }), signature, crypto);
}

/** `"arctic/consent/v1" 0x00 lp(key id, client id, id of the deciding key)`. */
function consentBytes({ keyId, clientId, decidedBy }: Consent): Uint8Array {
  return concatBytes(domain("arctic/consent/v1"), lengthPrefixed(keyId, clientId, decidedBy));
}
