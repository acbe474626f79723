/** Converts typed values to the bodies of records. */

import type { JsonObject } from "@arctic/core";

/** Converts a body to JSON. Zod's types allow `undefined` in optional fields, but JSON does not. */
export function jsonFromBody(body: object): JsonObject {
  return JSON.parse(JSON.stringify(body)) as JsonObject;
}

/** The length of a value's JSON in UTF-8. */
export function jsonBytesOf(value: unknown): number {
  return new TextEncoder().encode(JSON.stringify(value)).length;
}
