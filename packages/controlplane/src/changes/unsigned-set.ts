/** Finds the records that a valid change set needs. */

import { setSizeOf, statementsOf, statementsOfSet } from "@arctic/client/internal";
import type { SigningFacts, Statement } from "@arctic/client/signing";
import { LIMITS, type SignedRecord } from "@arctic/core";
import { policyBody, policySubjectOf, type Subject } from "@arctic/core/access";
import { jsonBytesOf } from "../base/json-body.ts";
import { Refusal } from "../base/refusal.ts";
import type { RecordView } from "../records/view.ts";
import { written } from "../resources/draft.ts";
import type { ChangePlan, Planned } from "./planned.ts";
import { knowledgeFor, recordsFor } from "./statements.ts";

/** The records that a valid change set needs. */
export interface Unsigned {
  readonly factsByChange: readonly (SigningFacts | null)[];
  /** The statements of each change. */
  readonly groups: readonly (readonly Statement[])[];
}

/** An upper bound on the signed fields of a policy record other than its body and its basis. */
const HEAD_BYTES = 512;

/** Throws Refusal if a record would be too large. */
export function unsignedSetOf(peer: RecordView, { planned, draft }: ChangePlan): Unsigned {
  const keptKeys = new Set(written(draft.devices).map(({ public_key }) => public_key));
  const changes = planned.map(({ change }) => change);
  const factsByChange = planned.map((one) => factsOf(peer, one, keptKeys));
  const groups = statementsOfSet(changes, factsByChange);
  for (const { subject, value, notes, basis } of groups.flat())
    if (jsonBytesOf([policyBody(value, notes), basis]) + HEAD_BYTES > LIMITS.recordBytes)
      throw new Refusal("TOO_LARGE", `${subject} does not fit into a record of 8 KiB: shorten its lists, or split it`);
  return { factsByChange, groups };
}

/** @param keptKeys the keys that devices have after the set. A key that passes to another device is not revoked. */
function factsOf(peer: RecordView, planned: Planned, keptKeys: ReadonlySet<string>): SigningFacts | null {
  const { change, facts, reinstates = false, renames } = planned;
  if (facts === undefined) return null;
  const statements = statementsOf(change, facts).map((statement) => ({ ...statement, reinstates }));
  const { origin, basis_by_subject, ended_keys } = knowledgeFor(peer, statements);
  // A renamed device keeps its author, so that offboarding the author still finds it.
  const added_by = renames === undefined ? undefined : peer.policy.originOfDevice(renames)?.added_by;
  const bases = Object.entries(basis_by_subject).map(([subject, basis]) => [
    subject,
    { ...basis, ...(added_by && { added_by }) },
  ]);
  const endedKeys = ended_keys.filter((key) => !keptKeys.has(key));
  return { ...facts, knowledge: { origin, basis_by_subject: Object.fromEntries(bases), ended_keys: endedKeys } };
}

/**
 * Returns the first subject whose statement has no record. Peers wait for as many records as a set names, so a set is stored
 * whole, and may have no further records.
 */
export function firstMismatch(
  peer: RecordView,
  groups: Unsigned["groups"],
  records: readonly SignedRecord[],
): Subject | "the policy" | undefined {
  const setSize = setSizeOf(groups) && records.length;
  const [first] = records;
  const isOfSet = (record: SignedRecord & { readonly set_size?: unknown }) =>
    record.owner === first?.owner && record.version === first.version && record.set_size === setSize;
  if (records.length !== groups.flat().length || !records.every(isOfSet)) return "the policy";
  const byTarget = Map.groupBy(records, ({ id }) => targetOf(policySubjectOf(id)));
  for (const group of groups) {
    const candidates = group.flatMap(({ subject }) => byTarget.get(targetOf(subject)) ?? []);
    const missing = group[recordsFor(peer, group, candidates).length];
    if (missing !== undefined) return missing.subject;
  }
  return undefined;
}

/** The subject without a removal's origin, which may be another member. */
function targetOf(subject: string): string {
  return subject.split(":", 2).join(":");
}
