/**
 * Lists of forgotten members. A checkpoint lists who remains, which is safe only for a key with one holder. The holders
 * of a shared key list who has ended instead, so that their lists cannot contradict each other. Peers drop the listed
 * admissions, leases and credentials, with all records that depend on them, and refuse them if they come back.
 */
import { base64urlFromBytes } from "../../encoding/base64url.ts";
import { hasShape, listOf, object, text } from "../../encoding/shape.ts";
import { utf8FromText } from "../../encoding/utf8.ts";
import { fingerprintOf, type OwnerId } from "../../identity/id.ts";
import { decisionKind } from "../../kinds/define.ts";
import { issueRecord, type SignedRecord, VERSION_PER_MS } from "../../registry/record.ts";
import type { Authority } from "../../trust/authority.ts";
import { admissionIn } from "../../trust/decision.ts";
import type { Decider } from "../../trust/sign-decision.ts";
import { isPlainCredential } from "./checkpoint.ts";

const MOST_LISTED = 1_000;

const forgottenShape = object({ fingerprints: listOf(text(16, 16), MOST_LISTED) });

/** The name ends in `!`, so that a peer that does not know the kind keeps the record. */
export const forgottenKind = {
  ...decisionKind({ name: "forgotten!", checkId: () => undefined, shape: forgottenShape }),
  recordBytes: 32 * 1024,
};

const fingerprintsByRecord = new WeakMap<SignedRecord, ReadonlySet<string>>();

function fingerprintsIn(record: SignedRecord): ReadonlySet<string> {
  const known = fingerprintsByRecord.get(record);
  if (known !== undefined) return known;
  const body = "body" in record ? record.body : undefined;
  const fingerprints = new Set(hasShape(forgottenShape, body) ? body.fingerprints : []);
  fingerprintsByRecord.set(record, fingerprints);
  return fingerprints;
}

/**
 * Signs a list that forgets these peers and clients. It absorbs as many of the key's `earlier` lists
 * as fit.
 */
export function signForgotten(
  { crypto, operator, customerId, now }: Decider,
  ended: readonly { readonly id: string }[],
  earlier: readonly SignedRecord[],
): SignedRecord {
  let listed = new Set(ended.slice(0, MOST_LISTED).map(({ id }) => fingerprintOf(id as OwnerId)));
  for (const list of earlier.map(fingerprintsIn).sort((a, b) => a.size - b.size)) {
    const merged = new Set([...listed, ...list]);
    if (merged.size <= MOST_LISTED) listed = merged;
  }
  const fingerprints = [...listed].sort();
  // The id follows from the contents, so that no holder's list replaces a different list of another holder.
  const id = base64urlFromBytes(crypto.sha256(utf8FromText(fingerprints.join())).subarray(0, 12));
  const head = { kind: forgottenKind.name, id, version: now * VERSION_PER_MS, customerId };
  return issueRecord(crypto, operator, head, { body: { fingerprints } });
}

/**
 * True if a list ends a record: an admission or a lease that it names, if its signer could revoke that peer; or of the same
 * key, a credential that it names or a part of the list.
 */
export function isForgottenBy(list: SignedRecord, record: SignedRecord, { clients }: Authority): boolean {
  const listed = fingerprintsIn(list);
  const isOwn = admissionIn(record).owner === list.owner;
  if (record.kind === forgottenKind.name) {
    const part = fingerprintsIn(record);
    return isOwn && part.size < listed.size && [...part].every((fingerprint) => listed.has(fingerprint));
  }
  if (!listed.has(fingerprintOf(record.id as OwnerId))) return false;
  if (admissionIn(record).kind !== "admission") return isOwn && isPlainCredential(record);
  return isOwn || clients.deciderOf(list, "peers.write") !== undefined;
}
