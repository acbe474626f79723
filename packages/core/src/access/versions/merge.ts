/** Merges concurrent edits of one subject field by field, as a version control system merges lines. */

import { msFromRfc3339 } from "../../base/time.ts";
import { canonicalJson } from "../../encoding/canonical-json.ts";
import { parseCidr } from "../../encoding/cidr.ts";
import { isJsonObject, type JsonObject } from "../../encoding/json.ts";
import { commonPorts, contains, formatPorts, joinPorts, type Match, parsePorts } from "../match.ts";
import type { Edit } from "./basis.ts";
import { commonBases } from "./heads.ts";

type Value = JsonObject[string] | undefined;

/** Merges a field that both edits have changed. The result allows nothing that one of them has closed. */
type FieldMerge = (base: Value, earlier: Value, later: Value) => Value;

const MERGE_BY_FIELD: Readonly<Record<string, FieldMerge>> = {
  from: mergeGrants,
  to: mergeGrants,
  groups: mergeGrants,
  ports: mergePorts,
  except: mergeExceptions,
  expires_at: (base, earlier, later) => (endOf(earlier) < Math.min(endOf(base), endOf(later)) ? earlier : later),
};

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
    const losers = new Set<Side>();
    body = mergeFields(base, head.record.body, body, losers);
    if (losers.has("earlier")) overridden.push(head);
    if (losers.has("later")) overridden.push(latest);
    included.push(head);
  }
  return { body, overridden };
}

type Side = "earlier" | "later";

/** @param losers receives the edits with a change that the result lacks */
function mergeFields(base: JsonObject, earlier: JsonObject, later: JsonObject, losers: Set<Side>): JsonObject {
  const merge = (field: string): Value => {
    if (isSame(base[field], earlier[field]) || isSame(earlier[field], later[field])) return later[field];
    if (isSame(base[field], later[field])) return earlier[field];
    const section = (body: JsonObject) => (isJsonObject(body[field]) ? body[field] : {});
    if (SECTIONS.includes(field)) return mergeFields(section(base), section(earlier), section(later), losers);
    if (!Object.hasOwn(MERGE_BY_FIELD, field)) {
      losers.add("earlier");
      return later[field];
    }
    const merged = MERGE_BY_FIELD[field]?.(base[field], earlier[field], later[field]);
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

/**
 * An item that either edit has removed stays removed. If the later edit has replaced such an item, its replacement may
 * stand for the same addresses, so only what both replacements have in common stays.
 */
function mergeGrants(base: Value, earlier: Value, later: Value): Value {
  const kept = itemsOf(later).filter((item) => isIn(earlier, item) || !isIn(base, item));
  if (itemsOf(base).every((item) => isIn(earlier, item) || isIn(later, item))) return kept;
  const isInside = (list: Value) => (item: Value) => itemsOf(list).some((outer) => covers(outer, item));
  const added = itemsOf(earlier).filter((item) => !isIn(base, item) && !isIn(later, item));
  return [...kept.filter(isInside(earlier)), ...added.filter(isInside(later))];
}

function covers(outer: Value, inner: Value): boolean {
  const [one, other] = [parseCidr(String(outer)), parseCidr(String(inner))];
  return one && other ? contains(one, other) : isSame(outer, inner);
}

/** Absent ports allow everything. A range of the later edit that touches a closed port shrinks to the earlier edit's ports. */
function mergePorts(base: Value, earlier: Value, later: Value): Value {
  const [was, open] = [rangesOf(base), rangesOf(earlier)];
  const closesAnyOf = (ranges: Match["ports"]) => {
    const before = commonPorts(ranges, was);
    return JSON.stringify(joinPorts([before])) !== JSON.stringify(joinPorts([commonPorts(before, open)]));
  };
  if (later === undefined) return closesAnyOf(undefined) ? earlier : undefined;
  const ranges = rangesOf(later)?.flatMap((one) => (closesAnyOf([one]) ? (commonPorts([one], open) ?? []) : one));
  return [...new Set(ranges?.map(formatPorts))];
}

function rangesOf(ports: Value): Match["ports"] {
  return ports === undefined ? undefined : itemsOf(ports).flatMap((text) => parsePorts(String(text)) ?? []);
}

function mergeExceptions(base: Value, earlier: Value, later: Value): Value {
  const items = [...itemsOf(later), ...itemsOf(earlier).filter((item) => !isIn(base, item) && !isIn(later, item))];
  return items.length === 0 ? undefined : items;
}

function endOf(expiry: Value): number {
  return msFromRfc3339(String(expiry)) ?? Number.POSITIVE_INFINITY;
}

function itemsOf(list: Value): JsonObject[string][] {
  return Array.isArray(list) ? list : [];
}

function isIn(list: Value, item: Value): boolean {
  return itemsOf(list).some((other) => isSame(other, item));
}

function isSame(one: Value, other: Value): boolean {
  return canonicalJson(one ?? null) === canonicalJson(other ?? null);
}
