/**
 * The parts that all readers share: the result type, and the cleanup of characters that copying and pasting adds to a
 * value.
 */

/** The canonical value, or the problem. A problem completes a sentence about the value: "is not a whole number". */
export type Reading<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly problem: string };

/** Reads a text, or a number or boolean of JSON. It refuses every other value and never throws. */
export type Reader<T> = (given: unknown) => Reading<T>;

/** The maximum length of a value. It bounds the time that a reader takes. */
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
 * Returns the value as text, without invisible characters, surrounding spaces or surrounding quotes. Converts
 * full-width characters, dashes and all kinds of space to ASCII. Returns an empty text unless it is given a single
 * value.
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

/** Normalizes a keyword or a field's name for comparison: lower case, with `_` for `-`. */
export function foldedWord(given: unknown): string {
  return plainText(given).toLowerCase().replaceAll("-", "_");
}
