import { signSet } from "@arctic/client/internal";
import { recordAbout, type SigningFacts, type Statement, withKnowledge } from "@arctic/client/signing";
import { knowledgeFor, Refusal, recordsFor } from "@arctic/controlplane/agent";
import { rfc3339FromMs, type SignedRecord } from "@arctic/core";
import { basisOf, policyBody, type Subject } from "@arctic/core/access";
import { REQUIRED_BY_LAST_RELEASE } from "@arctic/core/internal";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { applyDecisions, deciderOf, SIGN_ELSEWHERE, type Signer } from "./decision.ts";
import type { Caller } from "./token.ts";

/** The parts of a request that are needed to obtain the caller's signature. */
export interface Signing {
  readonly peer: () => LocalPeer;
  readonly context: Signer;
  readonly caller: Caller | undefined;
  readonly attachedDecisions: (kind: "policy") => readonly SignedRecord[];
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

/** Returns the caller's records for the statements. A caller may omit all bases and removals, and the records for later. */
function signedAll(call: Signing, requested: readonly Statement[], facts: SigningFacts): SignedRecord[] {
  const peer = call.peer();
  const knowledge = knowledgeFor(peer, requested);
  const full = withKnowledge(requested, knowledge);
  const first = full[0] as Statement;
  const after = Math.max(...full.map(({ subject }) => peer.policy.changedAt(subject)));
  const details = {
    kind: "policy",
    subject: first.subject,
    ...policyBody(first.value),
    after: rfc3339FromMs(after),
    facts: { ...facts, knowledge },
    ...REQUIRED_BY_LAST_RELEASE.policySigning,
  };
  const attached = call.attachedDecisions("policy");
  if (attached.length === 0) {
    const by = deciderOf(call.context, peer, call.caller);
    if (by === undefined) throw new Refusal("SIGNATURE_NEEDED", SIGN_ELSEWHERE, details);
    return signSet({ ...by, after }, [full]);
  }

  if (requested.length === 1 && first.notes === undefined && recordAbout(first.subject, attached) === undefined)
    throw new Refusal("INVALID_REQUEST", `X-Arctic-Decision: not a policy record about ${first.subject}`);
  const hasBasis = attached.some((record) => basisOf(record) !== undefined);
  if (!hasBasis && first.subject.startsWith("device:") && peer.policy.needsBasis(first.value))
    throw new Refusal(
      "KEY_REVOKED",
      `the key of ${first.subject} was revoked, and a record without a basis cannot reinstate it: sign the basis too, or give the device a new key`,
    );
  const statements = hasBasis ? full : requested;
  const records = recordsFor(peer, statements, attached);
  const missing = statements[records.length];
  if (missing === undefined || missing.is_for_later) return records;
  throw new Refusal("SIGNATURE_NEEDED", `${missing.subject} has changed in the meantime: sign it again`, details);
}
