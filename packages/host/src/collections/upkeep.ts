/** The records that a device of a team writes on its own, after another device's change. They keep the item's place in the order. */
import type { JsonObject, LiveRecord } from "@arctic/core";
import { compareStamps, ranked } from "./change.ts";
import { isEdit, mergedBody, mergedValue } from "./fields.ts";
import { bodyOf, isDeletion } from "./item-record.ts";
import type { Entry } from "./items.ts";

/**
 * Returns the body of this device's next record of an item, if it needs one.
 * @param replaced the records of the item whose writers have just replaced them
 */
export function upkeepOf(
  entries: readonly Entry[],
  device: string,
  replaced: readonly LiveRecord[],
): JsonObject | undefined {
  const order = ranked(entries);
  const [winner] = order;
  if (winner === undefined || entries.some(({ record }) => !record.kind.endsWith("!"))) return undefined;
  const own = entries.find((entry) => entry.device === device);
  if (isDeletion(winner.record)) {
    // Only its writer can take a deleted value out of a record.
    const holdsValue = own !== undefined && !isDeletion(own.record) && compareStamps(winner, own) > 0;
    return holdsValue ? bodyOf(winner, own.count) : undefined;
  }
  if (replaced.length === 0 || !isEdit(winner.record)) return undefined;
  // A restored or copied store replaces edits that it does not know.
  const records = order.map(({ record }) => record);
  const { value, fields } = mergedBody([...records, ...replaced]);
  if (JSON.stringify(value) === JSON.stringify(mergedValue(records))) return undefined;
  const count = Math.min(winner.count + 1, Number.MAX_SAFE_INTEGER);
  return { ...bodyOf({ ...winner, count }, own?.count ?? 0, value), ...fields };
}
