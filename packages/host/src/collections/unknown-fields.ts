/** Preserves the fields that another version of the application has written when this version replaces a value. */
import { isJsonObject, type JsonValue } from "@arctic/core";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { validateStored } from "../base/schema.ts";

/** A stored field that the new value lacks, and the object of the new value in which it belongs. */
interface Missing {
  readonly parent: object;
  readonly key: string;
  readonly value: JsonValue;
}

/** Limits how many fields are tried one by one, because each attempt validates the whole value. */
const MOST_SINGLE_TRIES = 256;
const MAX_DEPTH = 64;

/**
 * Returns a copy of `value` plus the fields of `stored` that the schema ignores. A schema does not list its fields, so
 * a field counts as unknown if the application did not see it, and if adding it changes nothing that the application
 * sees.
 */
export function withUnknownFields(schema: StandardSchemaV1, stored: JsonValue, value: JsonValue): JsonValue {
  if (typeof value !== "object") return value;
  const merged = copyOf(value);
  const missing = [...missingFields(stored, JSON.parse(viewOf(schema, stored) ?? "null"), merged, 0)];
  if (missing.length === 0) return value;
  const view = viewOf(schema, merged);
  // The schema's output may differ between calls, for example if a default is the current time.
  const isRepeatable = view === viewOf(schema, merged);
  const tryToKeep = (fields: readonly Missing[]) => {
    for (const { parent, key, value } of fields)
      Object.defineProperty(parent, key, { value, enumerable: true, configurable: true });
    const now = viewOf(schema, merged);
    const isIgnored = isRepeatable ? now === view : now !== undefined;
    if (!isIgnored) for (const { parent, key } of fields) Reflect.deleteProperty(parent, key);
    return isIgnored;
  };
  if (!tryToKeep(missing)) for (const field of missing.slice(0, MOST_SINGLE_TRIES)) tryToKeep([field]);
  return merged;
}

/** The stored fields that are neither in `next`, nor in what the application has `seen` of the stored value. */
function* missingFields(stored: unknown, seen: unknown, next: unknown, depth: number): Generator<Missing> {
  if (depth > MAX_DEPTH) return;
  if (Array.isArray(stored) && Array.isArray(next)) {
    const visible = Array.isArray(seen) && seen.length === stored.length ? seen : undefined;
    for (const [from, to] of pairsOf(visible ?? stored, next))
      yield* missingFields(stored[from], visible?.[from], next[to], depth + 1);
  } else if (isJsonObject(stored) && isJsonObject(next)) {
    const visible = isJsonObject(seen) ? seen : {};
    for (const [key, value] of Object.entries(stored)) {
      if (Object.hasOwn(next, key)) yield* missingFields(value, visible[key], next[key], depth + 1);
      else if (!Object.hasOwn(visible, key)) yield { parent: next, key, value };
    }
  }
}

/**
 * Pairs the indexes of corresponding elements in two arrays: by their `id`, by their contents, or else by their order.
 */
function pairsOf(before: readonly unknown[], after: readonly unknown[]): (readonly [number, number])[] {
  const hasId = (element: unknown): element is { id: unknown } => isJsonObject(element) && "id" in element;
  const nameOf = (element: unknown) => JSON.stringify(hasId(element) ? [element.id] : element);
  const unpairedByName = new Map<string, number[]>();
  for (const [from, element] of before.entries()) {
    const name = nameOf(element);
    if (unpairedByName.get(name)?.push(from) === undefined) unpairedByName.set(name, [from]);
  }
  const pairs: (readonly [number, number])[] = [];
  const added: number[] = [];
  for (const [to, element] of after.entries()) {
    const from = unpairedByName.get(nameOf(element))?.shift();
    if (from !== undefined) pairs.push([from, to]);
    else if (!hasId(element)) added.push(to);
  }
  const removed = [...unpairedByName.values()].flat().filter((from) => !hasId(before[from]));
  removed.sort((a, b) => a - b);
  // If as many elements were added as removed, treat them as edits. Otherwise pair only elements with the same index.
  const places = new Set(added);
  const edited =
    removed.length === added.length
      ? removed.map((from, at) => [from, added[at] ?? from] as const)
      : removed.filter((from) => places.has(from)).map((from) => [from, from] as const);
  return [...pairs, ...edited];
}

/** What the application sees of a value, as JSON. `undefined` if the schema refuses it. */
export function viewOf(schema: StandardSchemaV1, value: JsonValue): string | undefined {
  try {
    const result = validateStored(schema, copyOf(value));
    return "value" in result ? JSON.stringify(result.value, asJson) : undefined;
  } catch {
    return undefined;
  }
}

function asJson(_key: string, part: unknown): unknown {
  if (part instanceof Map || part instanceof Set) return [...part];
  return typeof part === "bigint" ? String(part) : part;
}

function copyOf(value: JsonValue): JsonValue {
  return JSON.parse(JSON.stringify(value));
}
