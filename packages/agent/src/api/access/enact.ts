import { canonicalJson, type Decider, isTombstone, rfc3339FromMs, type SignedRecord, versionAt } from "@arctic/core";
import { policyBody, policySubjectOf, type Subject, signPolicy } from "@arctic/core/access";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { Problem } from "../http/problem.ts";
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
  const peer = call.peer();
  const after = peer.policy.changedAt(subject);
  const body = policyBody(value);
  const details = { subject, ...body, after: rfc3339FromMs(after) };
  const sign = (by: Decider) => signPolicy({ ...by, after }, subject, value);
  const record = call.decide({ kind: "policy", details, sign });
  if (policySubjectOf(record.id) !== subject)
    throw new Problem("INVALID_REQUEST", `X-Arctic-Decision: not a policy record about ${subject}`);
  if (!says(record, body) || versionAt(record.version) <= after)
    throw new Problem("SIGNATURE_NEEDED", `${subject} has changed meanwhile: sign it again`, details);
  applyDecisions(peer, record);
}

function says(record: SignedRecord, body: ReturnType<typeof policyBody>): boolean {
  return !isTombstone(record) && canonicalJson(record.body) === canonicalJson(body);
}

/** True if two values would be signed alike. */
export function isSameValue(one: object | undefined, other: object | undefined): boolean {
  return canonicalJson(policyBody(one)) === canonicalJson(policyBody(other));
}
