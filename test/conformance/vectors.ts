import { licenseVectors } from "@arctic/testkit/core/license-cases.ts";
import { signatureCases } from "@arctic/testkit/core/signature-cases.ts";
import { voucherVectors } from "@arctic/testkit/core/voucher-cases.ts";
import { faultVectors } from "./support/fault-cases.ts";
import { cidrVectors } from "./support/formats/cidr-cases.ts";
import { digestVectors } from "./support/formats/digest-cases.ts";
import { base64urlVectors, canonicalJsonVectors } from "./support/formats/encoding-cases.ts";
import { idVectors } from "./support/formats/identity-cases.ts";
import { kindVectors } from "./support/formats/kind-cases.ts";
import { messageVectors } from "./support/formats/message-cases.ts";
import { recordVectors } from "./support/formats/record-cases.ts";
import { signedBytesVectors } from "./support/formats/signed-bytes-cases.ts";
import { timeVectors, versionVectors } from "./support/formats/version-cases.ts";
import { authorityVectors } from "./support/rules/authority-cases.ts";
import { consentVectors, operatorKeyVectors } from "./support/rules/consent-cases.ts";
import { handshakeVectors } from "./support/rules/handshake-cases.ts";
import { licenseStateVectors } from "./support/rules/license-state-cases.ts";
import { mergeVectors } from "./support/rules/merge-cases.ts";
import { overlayVectors } from "./support/rules/overlay-cases.ts";
import { quotaVectors } from "./support/rules/quota-cases.ts";
import { takeoverVectors } from "./support/rules/takeover-cases.ts";
import { validationVectors } from "./support/rules/validation-cases.ts";
import { withReasons } from "./support/strict-rule.ts";

/** Every vector file, by name. The keys are derived from labels, so every run produces the same files. */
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
    "validation.json": validationVectors(),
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
