/** What all readers share: their result, and the removal of what copying and pasting adds to a value. */

/** The canonical value, or the problem. A problem completes a sentence about the value: "is not a whole number". */
export type Reading<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly problem: string };

/** Reads a text, or a number or boolean of JSON. It refuses every other value and never throws. */
export type Reader<T> = (given: unknown) => Reading<T>;

/** No value is longer. The limit keeps the time of each reader short. */
const VALUE_CHARS = 512;

export function accepted<T>(value: T): Reading<T> {
  return { ok: true, value };
}

export function refused(problem: string): Reading<never> {
  return { ok: false, problem };
}

export function ambiguous(one: string, other: string): Reading<never> {
  return refused(`can mean ${one} or ${other}: write one of them`);
}

/**
 * The value as text, without invisible characters, outer spaces and outer quotes. Full-width characters, dashes and all
 * kinds of space become those of ASCII. Returns an empty text unless it is a single value.
 */
export function plainText(given: unknown): string {
  const text = ["string", "number", "boolean"].includes(typeof given) ? String(given) : "";
  if (text.length > VALUE_CHARS) return "";
  return text
    .replace(/\p{Cf}/gu, "")
    .replace(/[\uff01-\uff5e]/g, (wide) => wide.normalize("NFKC"))
    .replace(/[\u2010-\u2013\u2212]/g, "-")
    .replace(/\s+/g, " ")
    .trim()
    .replace(/^["'\u2018\u201c\u201e] ?(.*?) ?["'\u2019\u201c\u201d]$/, "$1");
}

/** The form in which two spellings of a keyword or a field's name are equal: lower case, with `_` for `-`. */
export function foldedWord(given: unknown): string {
  return plainText(given).toLowerCase().replaceAll("-", "_");
}
