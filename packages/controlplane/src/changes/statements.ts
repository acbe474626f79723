/** Relates the statements that an operator signs to the records that a peer holds. */

import { completed, isVersion, type Knowledge, recordAbout, type Statement } from "@arctic/client/signing";
import { canonicalJson, isTombstone, type SignedRecord, versionAt } from "@arctic/core";
import { basisOf, policyBody, policySubjectOf, removalSubject, type Subject } from "@arctic/core/access";
import type { RecordView } from "../records/view.ts";

/**
 * Limits the revoked keys per request, because all its records must fit into the headers. The key in force comes first,
 * followed by the keys of discarded versions.
 */
const MAX_ENDED_KEYS = 8;

/** Whether a write has to be signed. Writing the current value again resolves a conflict. */
export function needsWrite(
  { policy }: Pick<RecordView, "policy">,
  subject: Subject,
  before: object | undefined,
  value: object,
): boolean {
  return !isSameValue(before, value) || policy.conflicts.some((conflict) => conflict.subject === subject);
}

/** Returns the versions and removals that the statements build on. */
export function knowledgeFor({ policy, identity }: RecordView, statements: readonly Statement[]): Knowledge {
  const versions = statements.filter((statement) => isVersion(statement) && !statement.is_for_later);
  return {
    origin: identity.peerId,
    basis_by_subject: Object.fromEntries(
      versions.map(({ subject, value, reinstates }) => [subject, policy.basisFor(subject, value, reinstates)]),
    ),
    ended_keys: versions.flatMap(({ subject, value }) => policy.keysEndedBy(subject, value)).slice(0, MAX_ENDED_KEYS),
  };
}

/**
 * Finds the record of each of a change's statements among the signed records, in whatever order those are. The result ends
 * before the first statement without a record.
 */
export function recordsFor(
  peer: RecordView,
  statements: readonly Statement[],
  signed: readonly SignedRecord[],
): SignedRecord[] {
  const records: SignedRecord[] = [];
  for (const statement of statements) {
    const record = signed.find((one) => isRecordOf(peer, one, statement, records));
    if (record === undefined) break;
    records.push(record);
  }
  return records;
}

/**
 * Whether a record says exactly what the statement says, and is the latest record of its subject.
 * @param signed the earlier records of the same change
 */
function isRecordOf(
  peer: RecordView,
  record: SignedRecord,
  statement: Statement,
  signed: readonly SignedRecord[],
): boolean {
  const { subject, value, notes, basis } = completed(statement, signed);
  const actual = policySubjectOf(record.id) as Subject;
  const earlier = recordAbout(actual, signed);
  return (
    !isTombstone(record) &&
    (actual === subject || isRemovalElsewhere(peer, actual, subject)) &&
    versionAt(record.version) > (earlier === undefined ? peer.policy.changedAt(actual) : versionAt(earlier.version)) &&
    canonicalJson(record.body) === canonicalJson(policyBody(value, notes)) &&
    isSameValue(basisOf(record), basis)
  );
}

/** Behind a load balancer, the caller signs a removal as another member proposed it, with that member as its origin. */
function isRemovalElsewhere(peer: RecordView, actual: Subject, expected: Subject): boolean {
  const ownSuffix = removalSubject("", peer.identity.peerId);
  if (!expected.endsWith(ownSuffix)) return false;
  const target = expected.slice(0, -ownSuffix.length);
  return peer.otherMembers().some(({ peerId }) => removalSubject(target, peerId) === actual);
}

/** Whether two values produce the same signed body. */
export function isSameValue(one: object | undefined, other: object | undefined): boolean {
  return canonicalJson(policyBody(one)) === canonicalJson(policyBody(other));
}
