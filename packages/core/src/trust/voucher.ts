import * as LIMITS from "../base/limits.ts";
import { err, ok, type Result } from "../base/result.ts";
import { type Millis, msFromRfc3339, rfc3339FromMs } from "../base/time.ts";
import type { Crypto } from "../crypto/crypto.ts";
import { isDocumentSignedBy, signObject } from "../crypto/signed.ts";
import { base64urlFromBytes, bytesFromBase64url } from "../encoding/base64url.ts";
import { complaintText, object, text } from "../encoding/shape.ts";
import { idOf, instant } from "../identity/fields.ts";
import { type CustomerId, createId, doesIdCommitToKey, type PeerId, type VoucherId } from "../identity/id.ts";
import type { Identity } from "../identity/identity.ts";

/** A member's signed statement for a newcomer. It gives the newcomer priority among guests, and no other right. */
export interface Voucher {
  readonly voucher_id: VoucherId;
  /** The newcomer; its id commits to the key. */
  readonly peer_id: PeerId;
  /** Ed25519, 32 bytes, base64url. */
  readonly public_key: string;
  readonly customer_id: CustomerId;
  /** RFC 3339, UTC; at most 24 hours apart. */
  readonly issued_at: string;
  readonly expires_at: string;
  /** The member that signed. */
  readonly signer: PeerId;
  readonly signature: string;
  readonly [field: string]: unknown;
}

const voucherShape = object({
  voucher_id: idOf("vou"),
  peer_id: idOf("peer"),
  public_key: text(43, 43),
  customer_id: idOf("cust"),
  issued_at: instant,
  expires_at: instant,
  signer: idOf("peer"),
  signature: text(86, 86),
});

/**
 * The reason why a value is not a voucher, or `undefined`. Does not check the signature.
 * @example
 * ```ts
 * const complaint = complaintOfVoucher(parseJson(text));
 * if (complaint !== undefined) console.error(complaint);
 * ```
 */
export function complaintOfVoucher(value: unknown): string | undefined {
  return complaintText(voucherShape, value);
}

/**
 * Signs a voucher for a newcomer. It is valid for 24 hours from `now`.
 *
 * @example
 * ```ts
 * const voucher = issueVoucher(crypto, member, newcomer, customerId, Date.now());
 * ```
 */
export function issueVoucher(
  crypto: Crypto,
  signer: Identity,
  newcomer: { readonly peerId: PeerId; readonly publicKey: Uint8Array },
  customerId: CustomerId,
  now: Millis,
): Voucher {
  return signObject(crypto, "voucher", signer.secretKey, {
    voucher_id: createId("vou", crypto, now),
    peer_id: newcomer.peerId,
    public_key: base64urlFromBytes(newcomer.publicKey),
    customer_id: customerId,
    issued_at: rfc3339FromMs(now),
    expires_at: rfc3339FromMs(now + LIMITS.voucherTtlMs),
    signer: signer.peerId,
  }) as unknown as Voucher;
}

/**
 * Checks a voucher: `signerKey` signed it for this customer, its id commits to its key, and it is valid now (5 minutes
 * of clock tolerance, 24 h at most). The caller checks that the signer is a member.
 *
 * @example
 * ```ts
 * const checked = checkVoucher(crypto, parseJson(text), member.publicKey, customerId, Date.now());
 * if (checked.ok) welcome(checked.value.peer_id);
 * ```
 */
export function checkVoucher(
  crypto: Crypto,
  value: unknown,
  signerKey: Uint8Array,
  customerId: CustomerId,
  now: Millis,
): Result<Voucher> {
  const complaint = complaintOfVoucher(value);
  if (complaint !== undefined) return err("voucher_invalid", complaint);
  const voucher = value as Voucher;
  const issuedAt = msFromRfc3339(voucher.issued_at) ?? 0;
  const expiresAt = msFromRfc3339(voucher.expires_at) ?? 0;
  const publicKey = bytesFromBase64url(voucher.public_key);
  if (voucher.customer_id !== customerId) return err("voucher_invalid", "another customer");
  if (publicKey === undefined || !doesIdCommitToKey(crypto, voucher.peer_id, publicKey))
    return err("voucher_invalid", "id and key");
  if (expiresAt - issuedAt > LIMITS.voucherTtlMs) return err("voucher_invalid", "it is valid for more than 24 hours");
  if (issuedAt > now + LIMITS.clockToleranceMs) return err("voucher_invalid", "issued in the future");
  if (expiresAt < now - LIMITS.clockToleranceMs) return err("voucher_invalid", "expired");
  if (!isDocumentSignedBy(crypto, "voucher", signerKey, voucher)) return err("voucher_invalid", "signature");
  return ok(voucher);
}
