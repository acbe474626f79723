/** Decodes text files that people save with any editor. */

import { accepted, type Reading, refused } from "./reader.ts";

// Every JavaScript runtime has this class. It is declared here because core compiles without ambient types.
declare const TextDecoder: new (label: string) => { decode(bytes: Uint8Array): string };

/**
 * Decodes UTF-8 or UTF-16, with or without a byte order mark (YAML 1.2 section 5.2). All line ends become `\n`. Bytes of
 * another encoding become U+FFFD: they do no harm in a comment, and the caller refuses them in a value.
 */
export function textFromFile(bytes: Uint8Array): Reading<string> {
  const text = new TextDecoder(encodingOf(bytes)).decode(bytes);
  return text.includes("\0")
    ? refused("is not text in UTF-8 or UTF-16")
    : accepted(text.replace(/\r{0,2}\n|\r/g, "\n"));
}

/**
 * Replaces the special spaces that web pages and word processors put into YAML with ordinary spaces. Keeps a no-break
 * space between two words, because it may belong to a name. Removes invisible characters at the start and the end of a
 * line.
 */
export function withPlainSpaces(text: string): string {
  return text.replace(/[\p{Zs}\u200b\u2060\ufeff]+/gu, (spaces: string, at: number) => {
    const isInsideValue = /[^\n:,[{-]/.test(text.charAt(at - 1)) && /[^\n#\]}]/.test(text.charAt(at + spaces.length));
    return isInsideValue ? spaces : spaces.replace(/\p{Cf}/gu, "").replace(/./g, " ");
  });
}

function encodingOf([first, second]: Uint8Array): string {
  if (first === 0 || (first === 0xfe && second === 0xff)) return "utf-16be";
  return second === 0 || (first === 0xff && second === 0xfe) ? "utf-16le" : "utf-8";
}
