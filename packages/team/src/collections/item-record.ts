/** The records that keep items: their kinds and their bodies. */
import {
  canonicalJson,
  type JsonObject,
  type JsonValue,
  type KindDefinition,
  type LiveRecord,
  versionAt,
} from "@arctic/core";
import { compareStamps, type Stamp } from "./change.ts";

/** What a device stores and relays of any collection. Its own options do not narrow this, because other versions have others. */
export const RELAY_RULES = { limitPerOwner: 1_000_000, recordBytes: 512 * 1024, compare: compareRanks } as const;

/** A collection reads both of its kinds, so that versions of an application may differ in `expires`. */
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
        : "an item has a count, and its text is a text",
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
    // A record can nest less deep than JSON, and refuses some names.
    return { ...stamp, text: JSON.stringify(value) };
  }
}

/** Version 0.2 writes only a count, which then stands for the time. */
export function stampOf({ body }: LiveRecord): Stamp {
  const count = numberOr(0, body.count);
  const at = Math.min(numberOr(count, body.at), count);
  return { count, at, era: Math.min(Math.max(at, numberOr(0, body.after) + 1), count) };
}

/**
 * The place of a record among those of its device, kind and id. A device keeps the one with the highest stamp, whichever was signed last.
 * So a restored device cannot take back what it has forgotten. Version 0.2 keeps the highest version.
 */
export function rankOf(record: LiveRecord): Stamp {
  const at = versionAt(record.version);
  return "at" in record.body ? stampOf(record) : { era: at, at, count: at };
}

export function compareRanks(a: LiveRecord, b: LiveRecord): number {
  return a.kind.startsWith("app.") ? compareStamps(rankOf(a), rankOf(b)) : 0;
}

export function timeOf({ body, version }: LiveRecord): Date {
  return new Date(typeof body.at === "number" ? body.at : versionAt(version));
}

export function isDeletion({ body }: LiveRecord): boolean {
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
