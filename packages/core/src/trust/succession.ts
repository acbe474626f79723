/**
 * Decides whom to trust when a new host takes the place of a member that the others can only dial. The new host shows a
 * signed claim, and a member answers with a hand-over. See docs/internals/threat-model.md#a-successor.
 */

import type { Crypto } from "../crypto/crypto.ts";
import type { Purpose } from "../crypto/signed.ts";
import { isDocumentSignedBy } from "../crypto/signed.ts";
import { bytesFromBase64url } from "../encoding/base64url.ts";
import type { JsonObject } from "../encoding/json.ts";
import type { ClusterId, OperatorKeyId, PeerId } from "../identity/id.ts";
import type { LicenseRoot } from "../license/license.ts";
import { checkLicense } from "../license/license.ts";
import type { SignedRecord } from "../registry/record.ts";
import { checkRecordProof, checkRecordShape } from "../registry/record.ts";
import type { Clients } from "./clients.ts";
import { authorityAfter } from "./recovery.ts";
import { includesScope } from "./scope.ts";

/** Names a successor. An operator's key or the license's root key signs it. */
export type SuccessionClaim = {
  readonly peer_id: PeerId;
  readonly public_key: string;
  /** The certificate of the new host's agent. A member sends its hand-over only to that certificate. */
  readonly tls_fingerprint: string;
  /** Absent if the license's root has signed. */
  readonly key_id?: string | undefined;
  readonly signature: string;
};

/** What a successor needs in order to join. The member's peer key signs it. */
export type HandOver = {
  readonly from: PeerId;
  readonly to: PeerId;
  /** The peer that the member expected at `address`. */
  readonly missing: PeerId;
  readonly address: string;
  readonly cluster_id: ClusterId;
  readonly members: number;
  readonly license: object;
  /** The licenses that count beside `license`. */
  readonly kept_licenses?: readonly object[] | undefined;
  readonly license_root: LicenseRoot;
  /** The operators' keys, the revocations, and the admissions and peer records of `from` and `missing`. */
  readonly records: readonly object[];
  readonly signature: string;
};

interface Judge {
  readonly clients: Pick<Clients, "key" | "get">;
  readonly rootKey: string;
  standingOf(peer: PeerId): string | undefined;
}

/** True if the signer may admit peers now. A claim has no date, so a revoked or replaced key cannot backdate one. */
export function isClaimValid(crypto: Crypto, claim: SuccessionClaim, { clients, rootKey, standingOf }: Judge): boolean {
  const key = clients.key(claim.key_id as OperatorKeyId);
  const client = key && clients.get(key.clientId);
  const mayAdmit = client !== undefined && client.ended === undefined && includesScope(client.scopes, "peers.write");
  const signer =
    claim.key_id === undefined ? rootKey : mayAdmit && key?.decidesUntil === Infinity ? key.publicKey : undefined;
  return (standingOf(claim.peer_id) ?? "member") === "member" && isSignedWith(crypto, "succession", signer, claim);
}

/** True if a member of the hand-over's cluster has signed it, according to its own license and records. */
export function isHandOverValid(crypto: Crypto, handOver: HandOver): boolean {
  const { from, cluster_id: id, license_root } = handOver;
  const license = checkLicense(crypto, [license_root], handOver.license);
  const kept = (handOver.kept_licenses ?? []).map((document) => checkLicense(crypto, [license_root], document));
  const keptLicenses = kept.flatMap((checked) => (checked.ok ? [checked.value] : []));
  if (!license.ok || keptLicenses.length < kept.length) return false;
  const records: SignedRecord[] = [];
  for (const value of handOver.records) {
    const shaped = checkRecordShape(value);
    if (!shaped.ok || !checkRecordProof(crypto, shaped.value).ok) return false;
    records.push(shaped.value);
  }
  const authority = authorityAfter(
    crypto,
    { registry: { all: () => records }, cluster: { id, license: license.value, keptLicenses } },
    {},
  );
  const key = records.find(({ owner }) => owner === from)?.key;
  return authority.standingOf(from) === "member" && isSignedWith(crypto, "hand-over", key, handOver);
}

/** @param publicKey base64url */
export function isSignedWith(
  crypto: Crypto,
  purpose: Purpose,
  publicKey: string | undefined,
  document: object,
): boolean {
  const key = bytesFromBase64url(publicKey ?? "");
  return key?.length === 32 && isDocumentSignedBy(crypto, purpose, key, document as JsonObject);
}
