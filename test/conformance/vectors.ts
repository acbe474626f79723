import { authorityVectors } from "./support/authority-cases.ts";
import { cidrVectors } from "./support/cidr-cases.ts";
import { consentVectors, operatorKeyVectors } from "./support/consent-cases.ts";
import { digestVectors } from "./support/digest-cases.ts";
import { base64urlVectors, canonicalJsonVectors } from "./support/encoding-cases.ts";
import { faultVectors } from "./support/fault-cases.ts";
import { handshakeVectors } from "./support/handshake-cases.ts";
import { idVectors } from "./support/identity-cases.ts";
import { kindVectors } from "./support/kind-cases.ts";
import { licenseVectors } from "./support/license-cases.ts";
import { licenseStateVectors } from "./support/license-state-cases.ts";
import { mergeVectors } from "./support/merge-cases.ts";
import { messageVectors } from "./support/message-cases.ts";
import { overlayVectors } from "./support/overlay-cases.ts";
import { quotaVectors } from "./support/quota-cases.ts";
import { recordVectors } from "./support/record-cases.ts";
import { signatureCases } from "./support/signature-cases.ts";
import { signedBytesVectors } from "./support/signed-bytes-cases.ts";
import { withReasons } from "./support/strict-rule.ts";
import { takeoverVectors } from "./support/takeover-cases.ts";
import { validationVectors } from "./support/validation-cases.ts";
import { timeVectors, versionVectors } from "./support/version-cases.ts";
import { voucherVectors } from "./support/voucher-cases.ts";

/** Every vector file by its name, made from keys that are drawn from labels: the same at every run. */
export function makeVectors() {
  return {
    "authority.json": authorityVectors(),
    "base64url.json": base64urlVectors(),
    "canonical-json.json": canonicalJsonVectors(),
    "cidrs.json": cidrVectors(),
    "consents.json": consentVectors(),
    "digests.json": digestVectors(),
    "faults.json": faultVectors(),
    "handshakes.json": handshakeVectors(),
    "ids.json": idVectors(),
    "intake.json": validationVectors(),
    "kinds.json": kindVectors(),
    "license-states.json": licenseStateVectors(),
    "licenses.json": licenseVectors(),
    "merge.json": mergeVectors(),
    "messages.json": messageVectors(),
    "operator-keys.json": operatorKeyVectors(),
    "overlay.json": overlayVectors(),
    "quotas.json": quotaVectors(),
    "records.json": recordVectors(),
    "signatures.json": {
      description:
        "Ed25519 signatures under the strict rule, for every provider. Bytes are hex. `reason` is the step of the strict rule that refuses the signature, `key_reason` the reason why the key is not acceptable; null if there is none.",
      cases: signatureCases().map(withReasons),
    },
    "signed-bytes.json": signedBytesVectors(),
    "takeovers.json": takeoverVectors(),
    "times.json": timeVectors(),
    "versions.json": versionVectors(),
    "vouchers.json": voucherVectors(),
  };
}

export function textOf(vectors: unknown): string {
  return `${JSON.stringify(vectors, null, 2)}\n`;
}
