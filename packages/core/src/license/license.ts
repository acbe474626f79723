import { err, ok, type Result } from "../base/result.ts";
import { msFromRfc3339 } from "../base/time.ts";
import type { Crypto } from "../crypto/crypto.ts";
import { isDocumentSignedBy, signedBytes, signObject } from "../crypto/signed.ts";
import { base64urlFromBytes, bytesFromBase64url } from "../encoding/base64url.ts";
import { concatBytes } from "../encoding/framing.ts";
import type { JsonObject } from "../encoding/json.ts";
import { complaintText, integer, listOf, matching, object, optional, text } from "../encoding/shape.ts";
import { idOf, instant, key32 } from "../identity/fields.ts";
import { type ClientId, type CustomerId, isId, type LicenseId, type PeerId } from "../identity/id.ts";

/** A key that may sign licenses, configured by the embedder or the host's owner. */
export interface LicenseRoot {
  readonly key_id: string;
  /** Ed25519, 32 bytes, base64url. */
  readonly public_key: string;
  /** If set, this root's licenses count for this customer only. */
  readonly customer_id?: CustomerId | undefined;
}

/** A signed license document. It keeps unknown fields, because the signature covers them. */
export interface License {
  readonly customer_id: CustomerId;
  readonly license_id: LicenseId;
  /** Ids of the licenses that this license replaces; at most 64. */
  readonly replaces: readonly LicenseId[];
  /** RFC 3339, UTC. */
  readonly issued_at: string;
  readonly expires_at: string;
  readonly max_nodes: number;
  readonly max_services: number;
  readonly features: readonly string[];
  /**
   * Peers (`peer_`) and clients (`cli_`) that this license ends, whatever operators decided. A client's decisions up to
   * `decisions_until` still count, and none count if that field is absent. Its revocations and deletions also count up
   * to `removals_until`. At most 256.
   */
  readonly ends?:
    | readonly {
        readonly id: PeerId | ClientId;
        readonly decisions_until?: string | undefined;
        readonly removals_until?: string | undefined;
      }[]
    | undefined;
  /**
   * An operator's key that this license puts above the cluster's founder. For use after the founder's secret was
   * stolen.
   */
  readonly operator?: { readonly client_id: ClientId; readonly public_key: string } | undefined;
  /**
   * The operators of earlier licenses, the latest first. Each is below its successor and above the founder, so that its
   * decisions stay valid. At most 64.
   */
  readonly former_operators?: readonly NonNullable<License["operator"]>[] | undefined;
  /**
   * The issue dates of the licenses from which this license was renewed, the latest first. The operators and revocations
   * of any other license since the earliest of them still count.
   */
  readonly renews?: unknown;
  /** The root that signed. */
  readonly key_id: string;
  /** Ed25519 over the other fields, base64url. */
  readonly signature: string;
  readonly [field: string]: unknown;
}
/** The contents of a license before it is signed. */
export type LicenseTerms = Pick<
  License,
  | "customer_id"
  | "license_id"
  | "replaces"
  | "issued_at"
  | "expires_at"
  | "max_nodes"
  | "max_services"
  | "features"
  | "ends"
  | "operator"
  | "former_operators"
  | "renews"
>;

const operatorShape = object({ client_id: idOf("cli"), public_key: key32 });
const licenseShape = object({
  customer_id: idOf("cust"),
  license_id: idOf("lic"),
  replaces: listOf(idOf("lic"), 64),
  issued_at: instant,
  expires_at: instant,
  max_nodes: integer(1),
  max_services: integer(0),
  features: listOf(text(0, 64), 64),
  ends: optional(
    listOf(
      object({
        id: matching<PeerId | ClientId>((id) => isId("peer", id) || isId("cli", id), "neither a peer_ nor a cli_ id"),
        decisions_until: optional(instant),
        removals_until: optional(instant),
      }),
      256,
    ),
  ),
  operator: optional(operatorShape),
  former_operators: optional(listOf(operatorShape, 64)),
  key_id: text(1, 64),
  signature: matching(() => true, "not a string"),
});

/** The reason why a document is not a license, or `undefined`. Does not check the signature. */
export function complaintOfLicense(document: unknown): string | undefined {
  return complaintText(licenseShape, document);
}

/** The reason why a value is not a {@link LicenseRoot}, or `undefined`. */
export function complaintOfLicenseRoot(value: unknown): string | undefined {
  const shape = object({ key_id: text(1, 64), public_key: key32, customer_id: optional(idOf("cust")) });
  return complaintText(shape, value);
}

/**
 * Signs license terms with a root's secret key (32 bytes). Throws a TypeError if the terms are malformed.
 * @example
 * ```ts
 * const license = issueLicense(crypto, { keyId: "my-root", secretKey: vendor.secretKey }, terms);
 * ```
 */
export function issueLicense(
  crypto: Pick<Crypto, "sign">,
  root: { keyId: string; secretKey: Uint8Array },
  terms: LicenseTerms,
): License {
  const document = signObject(crypto, "license", root.secretKey, {
    ...terms,
    key_id: root.keyId,
  } as unknown as JsonObject);
  const complaint = complaintOfLicense(document);
  if (complaint !== undefined) throw new TypeError(`the license cannot be issued: ${complaint}`);
  return document as unknown as License;
}

/**
 * Checks that a configured root signed the license, and may sign for its customer. Does not check the dates.
 * @example
 * ```ts
 * const checked = checkLicense(crypto, roots, parseJson(text));
 * console.log(checked.ok ? checked.value.expires_at : checked.rejection.message);
 * ```
 */
export function checkLicense(crypto: Crypto, roots: readonly LicenseRoot[], document: unknown): Result<License> {
  const complaint = complaintOfLicense(document);
  if (complaint !== undefined) return err("license_malformed", complaint);
  const license = document as License;
  const named = roots.filter((candidate) => candidate.key_id === license.key_id);
  const root =
    named.find((candidate) => candidate.customer_id === license.customer_id) ??
    named.find((candidate) => candidate.customer_id === undefined) ??
    named[0];
  if (root === undefined) return err("license_root_unknown", license.key_id);
  if (root.customer_id !== undefined && root.customer_id !== license.customer_id) {
    return err("license_customer_mismatch", `the root ${root.key_id} signs for ${root.customer_id} only`);
  }
  const publicKey = bytesFromBase64url(root.public_key);
  if (publicKey === undefined || !isDocumentSignedBy(crypto, "license", publicKey, license))
    return err("license_signature_invalid");
  return ok(license);
}

/** SHA-256 of the license's signed bytes and signature, base64url. Identifies one document. */
export function licenseHash(crypto: Pick<Crypto, "sha256">, license: License): string {
  const signed = crypto.sha256(signedBytes("license", license as JsonObject));
  const signature = bytesFromBase64url(license.signature) ?? new Uint8Array();
  return base64urlFromBytes(crypto.sha256(concatBytes(signed, signature)));
}

/** True if `next` may replace `held`: same customer, same id or named in `replaces`, issued later. */
export function isSuccessor(held: License, next: License): boolean {
  const isNamed = next.license_id === held.license_id || next.replaces.includes(held.license_id);
  return (
    next.customer_id === held.customer_id &&
    isNamed &&
    (msFromRfc3339(next.issued_at) ?? 0) > (msFromRfc3339(held.issued_at) ?? 0)
  );
}

/** The clients that a license puts above the founder, the highest first. */
export function operatorsOf({
  operator,
  former_operators = [],
}: Pick<License, "operator" | "former_operators">): NonNullable<License["operator"]>[] {
  return [operator ?? [], former_operators].flat();
}
