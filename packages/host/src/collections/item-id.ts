import { HostError } from "../base/host-error.ts";

const MAX_ID_LENGTH = 128;
const PLAIN = /^[A-Za-z0-9._-]+$/;

/**
 * Returns the id of an item's record. Each UTF-8 byte that a record id may not contain becomes `:` and its hex value.
 */
export function recordIdOf(itemId: string): string {
  if (typeof itemId !== "string" || itemId === "")
    throw new HostError("value_refused", "an item's id must be a non-empty string");
  if (itemId.length <= MAX_ID_LENGTH && PLAIN.test(itemId)) return itemId;
  // A lone surrogate has no UTF-8 encoding, so other devices would show the item under another id.
  if (!itemId.isWellFormed())
    throw new HostError("value_refused", "an item's id must be well-formed Unicode: it has half of a surrogate pair");
  const bytes = new TextEncoder().encode(itemId);
  const parts = [...bytes].map((byte) => {
    const character = String.fromCharCode(byte);
    return PLAIN.test(character) ? character : `:${byte.toString(16).padStart(2, "0")}`;
  });
  const id = parts.join("");
  if (id.length > MAX_ID_LENGTH)
    throw new HostError(
      "value_refused",
      `the id ${itemId.slice(0, 40)}… is too long: it may have ${MAX_ID_LENGTH} letters, digits, ., _ and -, and any other byte counts as three`,
    );
  return id;
}

/** Decodes an item's id from a record id. Returns `undefined` if no item id encodes to it. */
export function itemIdOf(recordId: string): string | undefined {
  try {
    const itemId = decodeURIComponent(recordId.replaceAll(":", "%"));
    return recordIdOf(itemId) === recordId ? itemId : undefined;
  } catch {
    return undefined;
  }
}
