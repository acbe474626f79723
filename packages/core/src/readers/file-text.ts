/** Decodes text files that people save with any editor. */

import { legacyHookDecode } from "@exodus/bytes/encoding-lite.js";
import { accepted, type Reading, refused } from "./reader.ts";

/**
 * Decodes UTF-8, or UTF-16 with a byte order mark (https://encoding.spec.whatwg.org/#decode). All line ends become `\n`.
 * Bytes of another encoding become U+FFFD: they do no harm in a comment, and the caller refuses them in a value.
 */
export function textFromFile(bytes: Uint8Array): Reading<string> {
  const text = legacyHookDecode(bytes);
  return text.includes("\0")
    ? refused("is not text in UTF-8, or in UTF-16 with a byte order mark: save it as UTF-8")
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
