/** Reads the records of items whose body has a count, but no time. Such a record stays until its device changes the item. */
import { type LiveRecord, versionAt } from "@arctic/core";

/** Returns `undefined` for a record with a time. Among the records of one device without a time, the highest version wins. */
export function rankOfCountOnly({ body, version }: LiveRecord) {
  if ("at" in body) return undefined;
  const at = versionAt(version);
  return { era: at, at, count: at };
}
