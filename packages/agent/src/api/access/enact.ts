import { canonicalJson, type Decider, isTombstone, rfc3339FromMs, type SignedRecord, versionAt } from "@arctic/core";
import { noProxyValue, policyBody, policySubjectOf, type Subject, signNoProxy, signPolicy } from "@arctic/core/access";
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
  applyDecisions(call.peer(), signed(call, subject, value));
}

/** As {@link enact}. A rule without the proxy has two records, which come into force together. */
export function enactRule(call: Signing, name: string, value: object, isProxied: boolean): void {
  const rule = signed(call, `rule:${name}`, value);
  applyDecisions(call.peer(), ...(isProxied ? [] : [signedNoProxy(call, name, rule)]), rule);
}

function signedNoProxy(call: Signing, name: string, rule: SignedRecord): SignedRecord {
  const body = policyBody(noProxyValue(rule));
  const details = { subject: `proxy:${name}`, ...body };
  const record = call.decide({ kind: "policy", position: 1, details, sign: (by) => signNoProxy(by, rule) });
  if (policySubjectOf(record.id) !== details.subject || record.version !== rule.version || !says(record, body))
    throw new Problem("INVALID_REQUEST", `X-Arctic-Decision: not the record ${details.subject} of this rule`);
  return record;
}

function signed(call: Signing, subject: Subject, value: object | undefined): SignedRecord {
  const after = call.peer().policy.changedAt(subject);
  const body = policyBody(value);
  const details = { subject, ...body, after: rfc3339FromMs(after) };
  const sign = (by: Decider) => signPolicy({ ...by, after }, subject, value);
  const record = call.decide({ kind: "policy", details, sign });
  if (policySubjectOf(record.id) !== subject)
    throw new Problem("INVALID_REQUEST", `X-Arctic-Decision: not a policy record about ${subject}`);
  if (!says(record, body) || versionAt(record.version) <= after)
    throw new Problem("SIGNATURE_NEEDED", `${subject} has changed meanwhile: sign it again`, details);
  return record;
}

function says(record: SignedRecord, body: ReturnType<typeof policyBody>): boolean {
  return !isTombstone(record) && canonicalJson(record.body) === canonicalJson(body);
}

/** True if two values would be signed alike. */
export function isSameValue(one: object | undefined, other: object | undefined): boolean {
  return canonicalJson(policyBody(one)) === canonicalJson(policyBody(other));
}
