/** The records that keep items: their kinds and their bodies. */
import {
  canonicalJson,
  type JsonObject,
  type JsonValue,
  type KindDefinition,
  type LiveRecord,
  versionAt,
} from "@arctic/core";
import type { Stamp } from "./change.ts";

/** What a device stores and relays of any collection. Its own options do not narrow this, because other versions have others. */
export const RELAY_LIMITS = { limitPerOwner: 1_000_000, recordBytes: 512 * 1024 } as const;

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
    ...RELAY_LIMITS,
    checkId: () => undefined,
    checkBody: ({ count, text = "" }) =>
      Number.isSafeInteger(count) && Number(count) > 0 && typeof text === "string"
        ? undefined
        : "an item has a count, and its text is a text",
  }));
}

/** The body of a change. Without a value it deletes the item. */
export function bodyOf({ count, at, after }: Stamp, value?: JsonValue): JsonObject {
  const stamp = { count, at, ...(after === 0 ? {} : { after }) };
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
  const count = Number(body.count);
  const { at, after } = body;
  return {
    count,
    at: typeof at === "number" ? Math.min(at, count) : count,
    after: typeof after === "number" ? after : 0,
  };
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
