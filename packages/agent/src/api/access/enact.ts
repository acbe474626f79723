import { type SigningFacts, type Statement, signStatement, withKnowledge } from "@arctic/client/signing";
import { isRecordOf, knowledgeFor, Refusal } from "@arctic/controlplane/agent";
import { type Decider, rfc3339FromMs, type SignedRecord } from "@arctic/core";
import { policyBody, policySubjectOf, type Subject } from "@arctic/core/access";
import { signsRemovals } from "../../compat/old-callers.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { applyDecisions, type WantedDecision } from "./decision.ts";

/** The parts of a request that are needed to obtain the caller's signature. */
export interface Signing {
  readonly peer: () => LocalPeer;
  readonly decide: (wanted: WantedDecision) => SignedRecord;
}

/**
 * Puts a subject's new value into force, or deletes the subject if `value` is undefined. Throws Refusal if the caller
 * must sign first; the Refusal's details describe the statement to sign.
 */
export function enact(call: Signing, subject: Subject, value: object | undefined): void {
  enactAll(call, [{ subject, value }]);
}

/** Like {@link enact}, for records that come into force together. Returns the records that are signed for later use. */
export function enactAll(call: Signing, statements: readonly Statement[], facts: SigningFacts = {}): SignedRecord[] {
  if (statements.length === 0) return [];
  const records = signedAll(call, statements, facts);
  const isForLater = (_: unknown, at: number) => statements[at]?.is_for_later === true;
  applyDecisions(call.peer(), ...records.filter((one, at) => !isForLater(one, at)));
  return records.filter(isForLater);
}

/**
 * Returns the caller's records for the statements. A caller may read only the first statement from the details, and may
 * omit the records for later.
 */
function signedAll(call: Signing, requested: readonly Statement[], facts: SigningFacts): SignedRecord[] {
  const { policy } = call.peer();
  const knowledge = knowledgeFor(call.peer(), requested);
  const full = withKnowledge(requested, knowledge);
  const first = full[0] as Statement;
  const after = Math.max(...full.map(({ subject }) => policy.changedAt(subject)));
  const details = {
    subject: first.subject,
    ...policyBody(first.value),
    after: rfc3339FromMs(after),
    facts: { ...facts, knowledge },
  };
  const records: SignedRecord[] = [];
  const decide = (statement: Statement): SignedRecord => {
    const sign = (by: Decider) => signStatement({ ...by, after }, statement, records);
    return call.decide({ kind: "policy", position: records.length, details, sign });
  };

  const firstRecord = decide(first);
  if (requested.length === 1 && first.notes === undefined && policySubjectOf(firstRecord.id) !== first.subject)
    throw new Refusal("INVALID_REQUEST", `X-Arctic-Decision: not a policy record about ${first.subject}`);
  const withRemovals = signsRemovals(firstRecord);
  if (!withRemovals && policy.needsBasis(first.value))
    throw new Refusal(
      "KEY_REVOKED",
      `the key of ${first.subject} was revoked, and this API client is too old to reinstate it: upgrade the client, or give the device a new key`,
    );

  for (const statement of withRemovals ? full : requested) {
    let record: SignedRecord;
    try {
      record = records.length === 0 ? firstRecord : decide(statement);
    } catch (error) {
      if (statement.is_for_later && error instanceof Refusal && error.code === "SIGNATURE_NEEDED") break;
      throw error;
    }
    if (!isRecordOf(call.peer(), record, statement, records))
      throw new Refusal("SIGNATURE_NEEDED", `${statement.subject} has changed in the meantime: sign it again`, details);
    records.push(record);
  }
  return records;
}
