/**
 * Serves 0.2 devices, their records and their applications. A 0.2 device writes only a change's count, and orders by
 * it.
 */
import { type LiveRecord, versionAt } from "@arctic/core";

/** A record may be this much longer than `maxBytes`. 0.2 devices refuse longer records. */
export const ENVELOPE_BYTES = 1_000;

/** The methods of a team that a collection may hide, because 0.2 allowed a collection with that name. */
export type HideableMethod = "backup";

/** Returns the rank of a 0.2 record, or `undefined` for a later record. Version 0.2 keeps the highest version. */
export function rankOfOldRecord({ body, version }: LiveRecord) {
  if ("at" in body) return undefined;
  const at = versionAt(version);
  return { era: at, at, count: at };
}
