/** Merges concurrent edits of one subject field by field, as a version control system merges lines. */
import { canonicalJson } from "../../encoding/canonical-json.ts";
import { isJsonObject, type JsonObject } from "../../encoding/json.ts";
import type { Edit } from "./basis.ts";
import { commonBases } from "./heads.ts";

type Value = JsonObject[string] | undefined;

/** The lists whose items grant access. An item that either edit has removed stays removed. */
const GRANTING_LISTS: readonly string[] = ["from", "to", "ports", "groups"];

/** The parts of a record's body that hold fields. */
const SECTIONS: readonly string[] = ["value", "about", "file", "typed"];

export interface Merge {
  readonly body: JsonObject;
  /** The edits that have lost a change to a later edit. */
  readonly overridden: readonly Edit[];
}

/**
 * If two edits change the same field, the later edit wins that field, except for what the earlier edit has closed. An edit
 * without a common base loses as a whole.
 * @param edits all edits of the subject
 * @param heads the edits to merge, in ascending order of precedence
 */
export function mergeHeads(edits: readonly Edit[], heads: readonly Edit[]): Merge {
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
    const { body: base } = mergeHeads(edits, bases);
    const lostFields: string[] = [];
    body = mergeFields(base, head.record.body, body, lostFields);
    if (lostFields.length > 0) overridden.push(head);
    included.push(head);
  }
  return { body, overridden };
}

/** @param lost receives the fields in which a change of the earlier edit is lost */
function mergeFields(base: JsonObject, earlier: JsonObject, later: JsonObject, lost: string[]): JsonObject {
  const merge = (field: string): Value => {
    if (isSame(base[field], earlier[field]) || isSame(earlier[field], later[field])) return later[field];
    if (isSame(base[field], later[field])) return earlier[field];
    const section = (body: JsonObject) => (isJsonObject(body[field]) ? body[field] : {});
    if (SECTIONS.includes(field)) return mergeFields(section(base), section(earlier), section(later), lost);
    const list = mergeLists(field, base[field], earlier[field], later[field]);
    if (list === undefined || list.isLossy) lost.push(field);
    if (list === undefined) return later[field];
    return field === "except" && list.items.length === 0 ? undefined : list.items;
  };
  const entries = Object.keys({ ...later, ...earlier }).map((field) => [field, merge(field)]);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

/** Returns undefined if the field is no list of grants or exceptions. Absent `ports` are no list: they allow everything. */
function mergeLists(
  field: string,
  ...values: [base: Value, earlier: Value, later: Value]
): { readonly items: JsonObject[string][]; readonly isLossy: boolean } | undefined {
  const [base, earlier, later] = values.map((value) => (field === "except" ? (value ?? []) : value));
  if (!Array.isArray(base) || !Array.isArray(earlier) || !Array.isArray(later)) return undefined;
  const isIn = (list: readonly Value[]) => (item: Value) => list.some((other) => isSame(other, item));
  const added = earlier.filter((item) => !isIn(base)(item) && !isIn(later)(item));
  const kept = later.filter((item) => isIn(earlier)(item) || !isIn(base)(item));
  if (field === "except") return { items: [...later, ...added], isLossy: kept.length < later.length };
  return GRANTING_LISTS.includes(field) ? { items: kept, isLossy: added.length > 0 } : undefined;
}

function isSame(one: Value, other: Value): boolean {
  return canonicalJson(one ?? null) === canonicalJson(other ?? null);
}
