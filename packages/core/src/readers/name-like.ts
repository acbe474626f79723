/** Latin letters that Unicode does not decompose into a letter and an accent. */
const SPELLINGS: Readonly<Record<string, string>> = {
  ß: "ss",
  æ: "ae",
  œ: "oe",
  ø: "o",
  ł: "l",
  đ: "d",
  ð: "d",
  þ: "th",
  ħ: "h",
  ı: "i",
};

/**
 * Derives a valid name of at most 60 characters from a text, such as `zurich-2` from `Zürich 2`. Returns `undefined` if the
 * text has no letters, or has letters of another script than Latin.
 */
export function nameLike(text: string): string | undefined {
  const name = text
    .normalize("NFKD")
    .toLowerCase()
    .replace(/\p{M}/gu, "")
    .replace(/\p{L}/gu, (letter) => SPELLINGS[letter] ?? letter)
    .replace(/[^\p{L}0-9._-]+/gu, "-")
    .replace(/^[._-]+|-+$/g, "")
    .slice(0, 60);
  return /^[a-z0-9._-]+$/.test(name) && /[a-z]/.test(name) ? name : undefined;
}
