/** The records that store items: their kinds and their bodies. */
import {
  canonicalJson,
  isId,
  type JsonObject,
  type JsonValue,
  type KindDefinition,
  type LiveRecord,
  type SignedRecord,
  versionAt,
} from "@arctic/core";
import { rankOfCountOnly } from "../stored/count-only-item.ts";
import { compareStamps, type Stamp } from "./change.ts";

/**
 * The limits within which a device stores and relays any collection. The device's own options do not narrow them,
 * because other versions of the application may have other options.
 */
export const RELAY_RULES = { limitPerOwner: 1_000_000, recordBytes: 512 * 1024, compare: compareRanks } as const;

/**
 * Returns the name of one of a collection's two kinds. A collection reads both, so that versions of an application may
 * differ in `expires`.
 */
export function kindNameOf(collection: string, expires: boolean): string {
  const name = collection.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  return `app.${name}${expires ? "" : "!"}`;
}

export function kindsOf(collection: string): readonly KindDefinition[] {
  return [false, true].map((expires) => ({
    name: kindNameOf(collection, expires),
    group: "others",
    retention: expires ? "window" : "durable",
    isDeletable: false,
    ...RELAY_RULES,
    checkId: () => undefined,
    checkBody: ({ count, text = "" }) =>
      Number.isSafeInteger(count) && Number(count) > 0 && typeof text === "string"
        ? undefined
        : "an item must have a count, and its text must be a string",
  }));
}

/**
 * The body of a change. Without a value it deletes the item.
 * @param over the count of this device's last change of the item, or 0
 */
export function bodyOf({ count, at, era }: Stamp, over: number, value?: JsonValue): JsonObject {
  const stamp = { count, at, ...(era > at && { after: era - 1 }), ...(over > 0 && { over }) };
  if (value === undefined) return stamp;
  try {
    canonicalJson({ body: { value } });
    return { ...stamp, value };
  } catch {
    // Store the value as text, because records allow less nesting than JSON, and reject some property names.
    return { ...stamp, text: JSON.stringify(value) };
  }
}

/** Reads a record's stamp. If the body has no time, the count also serves as the time. */
export function stampOf({ body }: Pick<LiveRecord, "body">): Stamp {
  const count = numberOr(0, body.count);
  const at = Math.min(numberOr(count, body.at), count);
  return { count, at, era: Math.min(Math.max(at, numberOr(0, body.after) + 1), count) };
}

/**
 * Returns a record's rank among the records with the same device, kind and id. A device keeps the record with the
 * highest stamp, regardless of which was signed last, so a restored device cannot undo changes that it has forgotten.
 */
export function rankOf(record: LiveRecord): Stamp {
  return rankOfCountOnly(record) ?? stampOf(record);
}

export function compareRanks(a: LiveRecord, b: LiveRecord): number {
  return a.kind.startsWith("app.") ? compareStamps(rankOf(a), rankOf(b)) : 0;
}

/** True for the record of a shared value. An admin's key signs it, instead of a device's key. */
export function isShared({ kind, owner }: SignedRecord): boolean {
  return kind.startsWith("app.") && !isId("peer", owner);
}

export function timeOf({ body, version }: LiveRecord): Date {
  return new Date(typeof body.at === "number" ? body.at : versionAt(version));
}

export function isDeletion({ body }: Pick<LiveRecord, "body">): boolean {
  return !Object.hasOwn(body, "value") && !Object.hasOwn(body, "text");
}

/** A new copy of a record's value. `undefined` for a deletion, and if another program wrote a text that is not JSON. */
export function valueIn({ body }: LiveRecord): JsonValue | undefined {
  try {
    return JSON.parse("text" in body ? String(body.text) : JSON.stringify(body.value));
  } catch {
    return undefined;
  }
}

function numberOr(fallback: number, value: JsonValue | undefined): number {
  return typeof value === "number" ? value : fallback;
}
