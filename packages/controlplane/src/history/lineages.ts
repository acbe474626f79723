/** Follows each item through the history. Pure. */

import type { Change } from "@arctic/client/schema";
import { keyOf } from "../resources/state.ts";

/**
 * Returns the changes of each item, oldest first. A device is recorded under its name, so a device that is created with a
 * deleted device's key continues that device, and any other device with a deleted device's name is a new item.
 * @param changes newest first
 */
export function lineagesOf(changes: readonly Change[]): Change[][] {
  const lineages: Change[][] = [];
  const bySubject = new Map<string, Change[]>();
  const deletedByKey = new Map<unknown, Change[]>();
  const isDeletion = ({ action }: Change) => Number(action === "deleted");
  // A rename is a deletion and a creation at the same time, in any order.
  const sets = Map.groupBy(changes.toReversed(), (change) => (change.type === "device" ? change.at : change));
  for (const change of [...sets.values()].flatMap((set) => set.sort((a, b) => isDeletion(b) - isDeletion(a)))) {
    const { type, subject_id: id, before, after } = change;
    const subject = keyOf({ type, id });
    const continued = type === "device" && before === undefined ? deletedByKey.get(after?.public_key) : undefined;
    const lineage = bySubject.get(subject) ?? continued ?? [];
    if (lineage.length === 0) lineages.push(lineage);
    lineage.push(change);
    bySubject.set(subject, lineage);
    if (type !== "device") continue;
    deletedByKey.delete(after?.public_key);
    if (after !== undefined) continue;
    bySubject.delete(subject);
    deletedByKey.set(before?.public_key, lineage);
  }
  return lineages;
}
