/** The records that a device of a team writes on its own, after another device's change. They keep the item's place in the order. */
import type { JsonObject, LiveRecord } from "@arctic/core";
import { compareStamps, ranked } from "./change.ts";
import { isEdit, mergedBody, mergedValue } from "./fields.ts";
import { bodyOf, isDeletion } from "./item-record.ts";
import type { Entry } from "./items.ts";

/**
 * Returns this device's next records of an item, if it needs any.
 * @param replaced the records of the item whose writers have just replaced them
 */
export function upkeepOf(
  entries: readonly Entry[],
  device: string,
  replaced: readonly LiveRecord[],
): { readonly kind: string; readonly body: JsonObject }[] {
  const order = ranked(entries);
  const [winner] = order;
  if (winner === undefined) return [];
  const own = order.filter((entry) => entry.device === device);
  if (isDeletion(winner.record))
    // Only its writer can take a deleted value out of a record.
    return own
      .filter((entry) => !isDeletion(entry.record) && compareStamps(winner, entry) > 0)
      .map(({ record, count }) => ({ kind: record.kind, body: bodyOf(winner, count) }));
  if (replaced.length === 0 || !isEdit(winner.record)) return [];
  // A restored or copied store replaces edits that it does not know.
  const records = order.map(({ record }) => record);
  const { value, fields } = mergedBody([...records, ...replaced]);
  if (JSON.stringify(value) === JSON.stringify(mergedValue(records))) return [];
  const count = Math.min(winner.count + 1, Number.MAX_SAFE_INTEGER);
  return [
    { kind: winner.record.kind, body: { ...bodyOf({ ...winner, count }, own[0]?.count ?? 0, value), ...fields } },
  ];
}
