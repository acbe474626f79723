/** Merges concurrent edits of one subject field by field, as a version control system merges lines. */

import { canonicalJson } from "../../encoding/canonical-json.ts";
import { isJsonObject, type JsonObject } from "../../encoding/json.ts";
import type { Edit } from "./basis.ts";
import { commonBases } from "./heads.ts";

export type Value = JsonObject[string] | undefined;

/** Merges a field that both edits have changed. The result allows nothing that one of them has closed. */
type FieldMerge = (base: Value, earlier: Value, later: Value) => Value;

export interface MergeRules {
  /** In other fields, the later edit wins. */
  readonly byField: Readonly<Record<string, FieldMerge>>;
  /** Whether a merge of a subject's edits has a valid value. False for the subjects whose edits are never merged. */
  isValid(subject: string, value: unknown): boolean;
}

/** The parts of a record's body that hold fields. */
const SECTIONS: readonly string[] = ["value", "about", "file", "typed"];

export interface Merge {
  readonly body: JsonObject;
  /** The edits that have lost a change to another edit. */
  readonly overridden: readonly Edit[];
}

/**
 * If two edits change the same field, the later edit wins that field, except for what the earlier edit has closed. An edit
 * without a common base loses as a whole.
 * @param edits all edits of the subject
 * @param heads the edits to merge, in ascending order of precedence
 */
export function mergeHeads(edits: readonly Edit[], heads: readonly Edit[], rules: MergeRules): Merge {
  const [latest, ...earlier] = heads.toReversed() as [Edit, ...Edit[]];
  const included = [latest];
  const overridden: Edit[] = [];
  let { body } = latest.record;
  for (const head of earlier) {
    const bases = commonBases(edits, [head], included);
    if (bases.length === 0) {
      overridden.push(head);
      continue;
    }
    const { body: base } = mergeHeads(edits, bases, rules);
    const losers = new Set<Side>();
    body = mergeFields(base, head.record.body, body, rules, losers);
    if (losers.has("earlier")) overridden.push(head);
    if (losers.has("later")) overridden.push(latest);
    included.push(head);
  }
  return { body, overridden };
}

type Side = "earlier" | "later";

/** @param losers receives the edits with a change that the result lacks */
function mergeFields(
  base: JsonObject,
  earlier: JsonObject,
  later: JsonObject,
  rules: MergeRules,
  losers: Set<Side>,
): JsonObject {
  const merge = (field: string): Value => {
    if (isSame(base[field], earlier[field]) || isSame(earlier[field], later[field])) return later[field];
    if (isSame(base[field], later[field])) return earlier[field];
    const section = (body: JsonObject) => (isJsonObject(body[field]) ? body[field] : {});
    if (SECTIONS.includes(field)) return mergeFields(section(base), section(earlier), section(later), rules, losers);
    if (!Object.hasOwn(rules.byField, field)) {
      losers.add("earlier");
      return later[field];
    }
    const merged = rules.byField[field]?.(base[field], earlier[field], later[field]);
    if (!hasChange(merged, base[field], earlier[field])) losers.add("earlier");
    if (!hasChange(merged, base[field], later[field])) losers.add("later");
    return merged;
  };
  const entries = Object.keys({ ...later, ...earlier }).map((field) => [field, merge(field)]);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

/** Whether a merged value has all that an edit has set, added or removed. */
function hasChange(merged: Value, base: Value, edited: Value): boolean {
  if (!Array.isArray(edited)) return isSame(merged, edited);
  const isChanged = (item: Value) => isIn(base, item) !== isIn(edited, item);
  return [...itemsOf(base), ...edited].filter(isChanged).every((item) => isIn(merged, item) === isIn(edited, item));
}

export function itemsOf(list: Value): JsonObject[string][] {
  return Array.isArray(list) ? list : [];
}

export function isIn(list: Value, item: Value): boolean {
  return itemsOf(list).some((other) => isSame(other, item));
}

export function isSame(one: Value, other: Value): boolean {
  return canonicalJson(one ?? null) === canonicalJson(other ?? null);
}
