import { by, crypto, hexFromBytes, identityOf, NOW, operatorOf, recordOf } from "@arctic/testkit/core/fixtures.ts";
import { twin } from "@arctic/testkit/core/license-cases.ts";
import { domain } from "../../../../packages/core/src/crypto/signed.ts";
import { base64urlFromBytes } from "../../../../packages/core/src/encoding/base64url.ts";
import { concatBytes, lengthPrefixed } from "../../../../packages/core/src/encoding/framing.ts";
import { operatorKeyFrom } from "../../../../packages/core/src/identity/identity.ts";
import type { SignedRecord } from "../../../../packages/core/src/registry/record.ts";
import { isConsented } from "../../../../packages/core/src/trust/consent.ts";
import { admitPeer, createClient, rotateKey } from "../../../../packages/core/src/trust/sign-decision.ts";

const founder = operatorOf("founder");
const ann = operatorOf("ann");
const ben = operatorOf("ben");
const annsNext = operatorOf("ann's next", ann.clientId);

/** The keys derived from clients' secrets. */
export function operatorKeyVectors() {
  const secrets = ["a secret", "", "häl😀lo"];
  const first = operatorKeyFrom(crypto, "a secret", { now: NOW });
  return {
    description:
      "`secret` is text. `first`: a new client's key, made at `now_ms`. `of_client`: the key that a secret gives to a known client: its first one, or that of a rotation. Seeds and keys are hex.",
    first: secrets.map((secret) => ({ secret, now_ms: NOW, ...shown(operatorKeyFrom(crypto, secret, { now: NOW })) })),
    of_client: secrets.map((secret) => ({
      secret,
      client_id: first.clientId,
      ...shown(operatorKeyFrom(crypto, secret, { clientId: first.clientId })),
    })),
  };
}

function shown({ keyId, publicKey, secretKey }: ReturnType<typeof operatorKeyFrom>) {
  return { key_id: keyId, seed: hexFromBytes(secretKey), public_key: hexFromBytes(publicKey) };
}

/** Whether the new key in a credential or rotation has consented to that record. */
export function consentVectors() {
  const made = createClient(by(founder), ann, ["admin"]);
  const rotated = rotateKey(by(founder), annsNext, [ann.keyId]);
  return {
    description:
      "`bytes` (hex): the bytes that the new key of `record` signs. `cases`: decisions with valid signatures, and whether the key that they name consents to them.",
    bytes: [
      { record: made, bytes: bytesFor(ann.keyId, ann.clientId, founder.keyId) },
      { record: rotated, bytes: bytesFor(annsNext.keyId, ann.clientId, founder.keyId) },
    ],
    cases: [
      consentCase("a new client", made, true),
      consentCase("a founder's own", createClient(by(founder), founder, ["admin"]), true),
      consentCase("a rotation", rotated, true),
      consentCase("a peer that belongs to its client", admitPeer(by(ann), identityOf("a phone")), true),
      consentCase(
        "a peer, admitted by another key",
        signed(admitPeer(by(ann), identityOf("a phone")), { owner: ben }),
        false,
      ),
      consentCase("decided by another key", signed(made, { owner: ben }), false),
      consentCase("of another client", signed(rotated, { body: { client_id: ben.clientId } }), false),
      consentCase("the id of another key", signed(made, { id: ben.clientId }), false),
      consentCase("another key", signed(made, { body: { public_key: base64urlFromBytes(ben.publicKey) } }), false),
      consentCase("the consent of another", signed(made, { body: { consent: bodyOf(rotated).consent } }), false),
      consentCase(
        "the consent in its second spelling",
        signed(made, { body: { consent: twin(bodyOf(made).consent) } }),
        false,
      ),
      consentCase("other scopes: the consent does not cover them", signed(made, { body: { scopes: [] } }), true),
    ],
  };
}

function bytesFor(...ids: readonly string[]): string {
  return hexFromBytes(concatBytes(domain("arctic/consent/v1"), lengthPrefixed(...ids)));
}

function bodyOf(record: SignedRecord) {
  return (record as unknown as { body: Record<string, string> & { consent: string } }).body;
}

function signed(record: SignedRecord, { owner = founder, id = record.id, body = {} }): SignedRecord {
  return recordOf(owner, record.kind, id, { body: { ...bodyOf(record), ...body } });
}

function consentCase(name: string, record: SignedRecord, consents: boolean) {
  if (isConsented(crypto, record as never) !== consents) throw new Error(`${name}: core does not return ${consents}`);
  return { name, record, consents };
}
