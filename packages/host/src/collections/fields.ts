/**
 * Merges the top-level fields of an item, as a map of last-writer-wins registers. Each record holds the whole value. A record
 * that edits an earlier value also says when each field was last changed.
 */
import { isJsonObject, type JsonObject, type JsonValue, type LiveRecord } from "@arctic/core";
import { compareStamps, type Stamp } from "./change.ts";
import { isDeletion, stampOf, valueIn } from "./item-record.ts";

/** Beyond this many bytes of JSON, the oldest edits of an item count as edits of all its fields. The largest value still fits a record. */
const MOST_EDITS_BYTES = 20_000;
/** The same for the edits that have removed a field, which would otherwise outgrow the value. */
const MOST_REMOVALS = 50;

/** An object, with the stamp of each field. */
interface Version {
  readonly value: JsonObject;
  /** The stamp of every field that `edits` lacks, even of an absent field. */
  readonly base: Stamp;
  readonly edits: ReadonlyMap<string, Stamp>;
}

type Encoded = readonly [era: number, at: number, count: number, field?: string];

/** True if earlier records of the item may have newer fields than this record. */
export function isEdit({ body }: LiveRecord): boolean {
  return Array.isArray(body.fields);
}

/**
 * Returns the value of an item. `undefined` if it is deleted.
 * @param records the winner first
 */
export function mergedValue(records: readonly LiveRecord[]): JsonValue | undefined {
  return merged(records)?.value ?? (records[0] && valueIn(records[0]));
}

/**
 * Returns the fields of a body that make a write an edit of the item. Returns none if the write replaces the item as a whole.
 * @param records the item's records, the winner first
 * @param seen the present value as the application sees it, with its schema's defaults
 */
export function editOf(records: readonly LiveRecord[], value: JsonValue, stamp: Stamp, seen: unknown): JsonObject {
  const before = merged(records);
  if (before === undefined || !isJsonObject(value)) return {};
  const isKept = (field: string) =>
    [before.value, isJsonObject(seen) && Object.hasOwn(value, field) ? seen : before.value].some(
      (other) => JSON.stringify(fieldOf(other, field)) === JSON.stringify(fieldOf(value, field)),
    );
  const changed = Object.keys({ ...before.value, ...value }).filter((field) => !isKept(field));
  const edits = new Map([...before.edits, ...changed.map((field) => [field, stamp] as const)]);
  return fieldsOf({ value, base: before.base, edits });
}

/** Like {@link mergedValue}, with the fields of a body that holds this value. */
export function mergedBody(records: readonly LiveRecord[]): { value: JsonValue | undefined; fields: JsonObject } {
  const version = merged(records);
  return { value: mergedValue(records), fields: version ? fieldsOf(version) : {} };
}

function fieldsOf({ value, base: oldest, edits }: Version): JsonObject {
  const fields: Encoded[] = [];
  let base = oldest;
  let bytes = 0;
  let removals = 0;
  for (const [field, one] of [...edits].sort(([, a], [, b]) => compareStamps(b, a))) {
    const encoded = [one.era, one.at, one.count, field] as const;
    bytes += new TextEncoder().encode(JSON.stringify(encoded)).length + 1;
    if (!Object.hasOwn(value, field)) removals += 1;
    if (bytes > MOST_EDITS_BYTES || removals > MOST_REMOVALS || !field.isWellFormed()) {
      base = one;
      break;
    }
    fields.push(encoded);
  }
  return { fields: [[base.era, base.at, base.count], ...fields] as JsonValue };
}

function merged([winner, ...others]: readonly LiveRecord[]): Version | undefined {
  const latest = winner && versionIn(winner);
  if (winner === undefined || latest === undefined || !isEdit(winner)) return latest;
  const versions = [latest, ...others.flatMap((record) => versionIn(record) ?? [])];
  const newestOf = (stampIn: (version: Version) => Stamp): Version =>
    versions.reduce((newest, next) => (compareStamps(stampIn(next), stampIn(newest)) > 0 ? next : newest));
  const { base } = newestOf((version) => version.base);
  const names = new Set(versions.flatMap(({ value, edits }) => [...Object.keys(value), ...edits.keys()]));
  const entries: [string, JsonValue][] = [];
  const edits = new Map<string, Stamp>();
  for (const field of names) {
    const stampIn = (version: Version) => version.edits.get(field) ?? version.base;
    const source = newestOf(stampIn);
    const part = fieldOf(source.value, field);
    if (part !== undefined) entries.push([field, part]);
    if (compareStamps(stampIn(source), base) > 0) edits.set(field, stampIn(source));
  }
  return { value: Object.fromEntries(entries), base, edits };
}

function versionIn(record: LiveRecord): Version | undefined {
  const value = isDeletion(record) ? undefined : valueIn(record);
  if (!isJsonObject(value)) return undefined;
  const own = stampOf(record);
  const [base, ...edits] = isEdit(record) ? (record.body.fields as unknown[]).filter(isEncoded) : [];
  // No field is newer than its record, so a later write can always replace it.
  const decoded = ([era, at, count]: Encoded): Stamp => {
    const stamp = { era, at, count };
    return compareStamps(stamp, own) < 0 ? stamp : own;
  };
  return {
    value,
    base: base === undefined ? own : decoded(base),
    edits: new Map(edits.map((edit) => [String(edit[3]), decoded(edit)])),
  };
}

function isEncoded(value: unknown): value is Encoded {
  return Array.isArray(value) && [0, 1, 2].every((at) => Number.isSafeInteger(value[at]));
}

function fieldOf(object: JsonObject, field: string): JsonValue | undefined {
  return Object.hasOwn(object, field) ? object[field] : undefined;
}
