/**
 * The lease of an ephemeral peer. The peer signs it, and it contains the peer's admission, which is therefore no record
 * of its own. The peer is a member while its lease is held. A lease that is not renewed lapses, and leaves nothing.
 */
import { DAY_MS, type Millis } from "../../base/time.ts";
import type { Crypto } from "../../crypto/crypto.ts";
import { isJsonObject, type JsonObject } from "../../encoding/json.ts";
import { and, document, hasShape, integer, object } from "../../encoding/shape.ts";
import type { Identity } from "../../identity/identity.ts";
import { kindOf } from "../../kinds/define.ts";
import { checkRecordShape, issueRecord, type SignedRecord, VERSION_PER_MS, versionAt } from "../../registry/record.ts";
import { isOwnAdmission } from "../../trust/authority.ts";

export const LONGEST_LEASE_MS = 40 * DAY_MS;

const leaseShape = object({
  admission: and(document, isAdmission, "not an admission with the peer's consent"),
  /** How long the lease lasts, from the date of its version. */
  duration_ms: integer(1, LONGEST_LEASE_MS),
});

export const leaseKind = kindOf({
  name: "lease",
  group: "others",
  retention: "durable",
  isDeletable: false,
  limitPerOwner: 1,
  checkId: (id, owner) => (id === owner ? undefined : "a lease's id is its owner's"),
  shape: leaseShape,
});

/** The contents of a lease. */
export interface Lease {
  readonly admission: SignedRecord;
  readonly durationMs: number;
  readonly endsAt: Millis;
}

/** Returns the contents of a lease, or `undefined` for any other record. Checks no signature. */
export function leaseIn(record: SignedRecord | undefined): Lease | undefined {
  if (record?.kind !== leaseKind.name || !("body" in record) || !hasShape(leaseShape, record.body)) return undefined;
  const admission = record.body.admission as unknown as SignedRecord;
  const durationMs = record.body.duration_ms;
  if (admission.id !== record.owner || admission.customer_id !== record.customer_id) return undefined;
  return { admission, durationMs, endsAt: versionAt(record.version) + durationMs };
}

/** Signs a lease that begins at `from`. `admission` comes from `admitPeer` with this identity and an invite's key. */
export function signLease(
  crypto: Crypto,
  identity: Identity,
  admission: SignedRecord,
  { from, durationMs }: { readonly from: Millis; readonly durationMs: number },
): SignedRecord {
  const version = Math.floor(from) * VERSION_PER_MS;
  const head = { kind: leaseKind.name, id: identity.peerId, version, customerId: admission.customer_id };
  return issueRecord(crypto, identity, head, {
    body: { admission: admission as unknown as JsonObject, duration_ms: durationMs },
  });
}

function isAdmission(value: unknown): boolean {
  const shaped = checkRecordShape(value);
  return shaped.ok && isJsonObject(value) && value.kind === "admission" && isOwnAdmission(shaped.value);
}
