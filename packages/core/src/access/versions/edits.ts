/** Decides which policy records count, and in which order. */

import { policySubjectOf } from "../../kinds/policy.ts";
import type { LiveRecord, SignedRecord } from "../../registry/record.ts";
import type { Client, Clients } from "../../trust/clients.ts";
import { basisOf, type Edit, isDeletion } from "./basis.ts";

/** Returns the policy records that count, in the same order. */
export function editsFrom(records: readonly LiveRecord[], clients: Clients): Edit[] {
  return records.flatMap((record) => {
    const author = authorOf(record, clients)?.clientId;
    return author === undefined
      ? []
      : [{ subject: policySubjectOf(record.id), record, author, basis: basisOf(record) }];
  });
}

/** The client that signed a policy record, if the record counts. */
export function authorOf(record: Pick<SignedRecord, "id" | "owner" | "version">, clients: Clients): Client | undefined {
  return clients.deciderOf(
    record,
    policySubjectOf(record.id).startsWith("approval:") ? "services.write" : "access.write",
  );
}

/**
 * Sorts records so that the winner comes last. A higher version wins, then a deletion, then the higher owner and id.
 */
export function byPrecedence(a: LiveRecord, b: LiveRecord): number {
  const byText = `${a.owner}|${a.id}` < `${b.owner}|${b.id}` ? -1 : 1;
  return a.version - b.version || Number(isDeletion(a)) - Number(isDeletion(b)) || byText;
}
