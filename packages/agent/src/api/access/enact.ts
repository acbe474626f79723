import { canonicalJson, type Decider, isTombstone, rfc3339FromMs, type SignedRecord, versionAt } from "@arctic/core";
import { noProxyValue, policyBody, policySubjectOf, type Subject, signNoProxy, signPolicy } from "@arctic/core/access";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { Problem } from "../http/problem.ts";
import type { SigningFacts, Statement } from "../statements.ts";
import { applyDecisions, type WantedDecision } from "./decision.ts";

/** The parts of a request that its caller's signature needs. */
export interface Signing {
  readonly peer: () => LocalPeer;
  readonly decide: (wanted: WantedDecision) => SignedRecord;
}

/**
 * Puts a subject's new value into force, or its deletion if there is no value. Throws Problem if the caller has to sign it first:
 * the details then say what.
 */
export function enact(call: Signing, subject: Subject, value: object | undefined): void {
  enactAll(call, [{ subject, value }]);
}

/** As {@link enact}, for records that come into force together. Returns those that are signed for later. */
export function enactAll(call: Signing, statements: readonly Statement[], facts: SigningFacts = {}): SignedRecord[] {
  const records = signedAll(call, statements, facts);
  const isForLater = (_: unknown, at: number) => statements[at]?.is_for_later === true;
  if (statements.length > 0) applyDecisions(call.peer(), ...records.filter((one, at) => !isForLater(one, at)));
  return records.filter(isForLater);
}

/** As {@link enact}. A rule without the proxy has two records, which come into force together. */
export function enactRule(call: Signing, statement: Statement, facts: SigningFacts, isProxied: boolean): void {
  const [rule] = signedAll(call, [statement], facts) as [SignedRecord];
  applyDecisions(call.peer(), ...(isProxied ? [] : [signedNoProxy(call, rule)]), rule);
}

function signedNoProxy(call: Signing, rule: SignedRecord): SignedRecord {
  const body = policyBody(noProxyValue(rule));
  const details = { subject: policySubjectOf(rule.id).replace("rule:", "proxy:"), ...body };
  const record = call.decide({ kind: "policy", position: 1, details, sign: (by) => signNoProxy(by, rule) });
  if (policySubjectOf(record.id) !== details.subject || record.version !== rule.version || !says(record, body))
    throw new Problem("INVALID_REQUEST", `X-Arctic-Decision: not the record ${details.subject} of this rule`);
  return record;
}

/** A client of 0.3 reads only the first statement from the details, and signs no record for later. */
function signedAll(call: Signing, statements: readonly Statement[], facts: SigningFacts): SignedRecord[] {
  const { policy } = call.peer();
  const latest = Math.max(0, ...statements.map(({ subject }) => policy.changedAt(subject)));
  const [first] = statements;
  const details = { subject: first?.subject, ...policyBody(first?.value), after: rfc3339FromMs(latest), facts };
  const records: SignedRecord[] = [];
  for (const [position, { subject, value, notes, is_for_later }] of statements.entries()) {
    const earlier = records.find(({ id }) => policySubjectOf(id) === subject);
    const after = earlier === undefined ? policy.changedAt(subject) : versionAt(earlier.version);
    const sign = (by: Decider) => signPolicy({ ...by, after }, subject, value, notes);
    let record: SignedRecord;
    try {
      record = call.decide({ kind: "policy", position, details, sign });
    } catch (error) {
      if (is_for_later && error instanceof Problem && error.code === "SIGNATURE_NEEDED") break;
      throw error;
    }
    if (statements.length === 1 && notes === undefined && policySubjectOf(record.id) !== subject)
      throw new Problem("INVALID_REQUEST", `X-Arctic-Decision: not a policy record about ${subject}`);
    const isCurrent = policySubjectOf(record.id) === subject && versionAt(record.version) > after;
    if (!isCurrent || !says(record, policyBody(value, notes)))
      throw new Problem("SIGNATURE_NEEDED", `${subject} has changed meanwhile: sign it again`, details);
    records.push(record);
  }
  return records;
}

function says(record: SignedRecord, body: ReturnType<typeof policyBody>): boolean {
  return !isTombstone(record) && canonicalJson(record.body) === canonicalJson(body);
}

/** True if two values would be signed alike. */
export function isSameValue(one: object | undefined, other: object | undefined): boolean {
  return canonicalJson(policyBody(one)) === canonicalJson(policyBody(other));
}
