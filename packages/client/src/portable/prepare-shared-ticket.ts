import { base64urlFromBytes, nobleCrypto, type OperatorKey, type OperatorKeyId, operatorKeyFrom } from "@arctic/core";
import { signConsent } from "@arctic/core/internal";
import type { SharedTicketTerms } from "../schema/ticket.ts";
import { sharedSecretOf, sharedTicketText } from "./ticket.ts";

interface PreparedSharedTicket {
  readonly key: OperatorKey;
  /** Returns the field `key` of the request, for an agent that signs with the given key. */
  consentTo(signingKey: OperatorKeyId): { readonly public_key: string; readonly consent: string };
  textFor(terms: SharedTicketTerms): string;
}

/** Generates the secret of a ticket for several hosts. Only the ticket's text contains it. */
export function prepareSharedTicket(now: number): PreparedSharedTicket {
  const secret = nobleCrypto.randomBytes(32);
  const key = operatorKeyFrom(nobleCrypto, sharedSecretOf(secret), { now });
  const { keyId, clientId } = key;
  return {
    key,
    consentTo: (decidedBy) => ({
      public_key: base64urlFromBytes(key.publicKey),
      consent: signConsent(nobleCrypto, key.secretKey, { keyId, clientId, decidedBy }),
    }),
    textFor: (terms) =>
      sharedTicketText({
        id: clientId,
        secret,
        expiresAt: Date.parse(terms.expires_at),
        licenseRoot: terms.license_root.public_key,
        clusterId: terms.cluster_id,
        customerId: terms.customer_id,
        addresses: terms.addresses,
      }),
  };
}
