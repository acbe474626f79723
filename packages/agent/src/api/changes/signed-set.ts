/** Finds the records that a change set needs, and obtains them from the caller. */

import { setSizeOf, signSet, statementsOf, statementsOfSet } from "@arctic/client/internal";
import type { SigningFacts, Statement } from "@arctic/client/signing";
import { written } from "@arctic/controlplane";
import { LIMITS, rfc3339FromMs, type SignedRecord } from "@arctic/core";
import { policyBody, type Subject } from "@arctic/core/access";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { deciderOf, SIGN_ELSEWHERE } from "../access/decision.ts";
import { isRecordOf, knowledgeFor } from "../access/enact.ts";
import { Problem } from "../http/problem.ts";
import type { Call } from "../resources/context.ts";
import type { ChangePlan } from "./plan.ts";
import type { Planned } from "./planned.ts";

/** The records that a valid change set needs. */
export interface Unsigned {
  readonly factsByChange: readonly (SigningFacts | null)[];
  /** The statements of each change. */
  readonly groups: readonly (readonly Statement[])[];
}

/** An upper bound on the signed fields of a policy record other than its body and its basis. */
const HEAD_BYTES = 512;

/** Throws Problem if a record would be too large. */
export function unsignedSetOf(peer: LocalPeer, { planned, draft }: ChangePlan): Unsigned {
  const keptKeys = new Set(written(draft.devices).map(({ public_key }) => public_key));
  const changes = planned.map(({ change }) => change);
  const factsByChange = planned.map((one) => factsOf(peer, one, keptKeys));
  const groups = statementsOfSet(changes, factsByChange);
  for (const { subject, value, notes, basis } of groups.flat())
    if (Buffer.byteLength(JSON.stringify([policyBody(value, notes), basis])) + HEAD_BYTES > LIMITS.recordBytes)
      throw new Problem("TOO_LARGE", `${subject} does not fit into a record of 8 KiB: shorten its lists, or split it`);
  return { factsByChange, groups };
}

/** @param keptKeys the keys that devices have after the set. A key that passes to another device is not revoked. */
function factsOf(peer: LocalPeer, planned: Planned, keptKeys: ReadonlySet<string>): SigningFacts | null {
  const { change, facts, reinstates = false, renames } = planned;
  if (facts === undefined) return null;
  const statements = statementsOf(change, facts).map((statement) => ({ ...statement, reinstates }));
  const { origin, basis_by_subject, ended_keys } = knowledgeFor(peer, statements);
  // A renamed device keeps its origin, so that offboarding its author still finds it.
  const deviceOrigin = renames === undefined ? undefined : peer.policy.originOfDevice(renames);
  const bases = Object.entries(basis_by_subject).map(([subject, basis]) => [subject, { ...basis, ...deviceOrigin }]);
  const endedKeys = ended_keys.filter((key) => !keptKeys.has(key));
  return { ...facts, knowledge: { origin, basis_by_subject: Object.fromEntries(bases), ended_keys: endedKeys } };
}

/**
 * Returns the set's records. The request carries them, or this peer signs them with the secret that the caller gave it.
 * Throws Problem if the caller must sign first, or again; the Problem's details have the facts for that.
 */
export function signedSetOf(
  call: Pick<Call<"applyChanges">, "peer" | "context" | "caller">,
  { factsByChange, groups }: Unsigned,
  attached: readonly SignedRecord[] | undefined,
): readonly SignedRecord[] {
  const peer = call.peer();
  const after = groups.flat().reduce((latest, { subject }) => Math.max(latest, peer.policy.changedAt(subject)), 0);
  const details = { after: rfc3339FromMs(after), facts_by_change: factsByChange };
  if (attached === undefined) {
    const by = deciderOf(call.context, peer, call.caller);
    if (by === undefined) throw new Problem("SIGNATURE_NEEDED", SIGN_ELSEWHERE, details);
    return signSet({ ...by, after }, groups);
  }
  const changed = firstMismatch(peer, groups, attached);
  if (changed === undefined) return attached;
  throw new Problem("SIGNATURE_NEEDED", `${changed} has changed in the meantime: sign the set again`, details);
}

/** Returns the first subject whose statement the records do not match. */
function firstMismatch(
  peer: LocalPeer,
  groups: Unsigned["groups"],
  records: readonly SignedRecord[],
): Subject | "the policy" | undefined {
  const setSize = setSizeOf(groups);
  const [first] = records;
  const isOfSet = (record: SignedRecord & { readonly set_size?: unknown }) =>
    record.owner === first?.owner && record.version === first.version && record.set_size === setSize;
  if (records.length !== groups.flat().length || !records.every(isOfSet)) return "the policy";
  let at = 0;
  for (const group of groups) {
    const own = records.slice(at, at + group.length);
    at += group.length;
    const wrong = group.find(
      (statement, index) => !isRecordOf(peer, own[index] as SignedRecord, statement, own.slice(0, index)),
    );
    if (wrong !== undefined) return wrong.subject;
  }
  return undefined;
}
