/** Turns what a person types into the label of a device. */
import { MAX_LABEL_LENGTH } from "@arctic/core/internal";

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

/** Returns a valid label, or undefined if the text has too little in Latin script to recognise the device by. */
export function labelFrom(text: string): string | undefined {
  const label = text
    .replace(/['’‘`´]/g, "")
    .normalize("NFKD")
    .toLowerCase()
    .replace(/\p{M}/gu, "")
    .replace(/\p{L}/gu, (letter) => SPELLINGS[letter] ?? letter)
    .replace(/[^a-z0-9]+/g, "-")
    .replace(/^-/, "")
    .slice(0, MAX_LABEL_LENGTH)
    .replace(/-$/, "");
  const hasLostAllLetters = /\p{L}/u.test(text) && !/[a-z]/.test(label);
  return label === "" || hasLostAllLetters ? undefined : label;
}
