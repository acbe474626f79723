/** Reads keywords, booleans, lists, fingerprints and times. */

import { msFromRfc3339, rfc3339FromMs } from "../base/time.ts";
import { accepted, foldedWord, plainText, type Reader, type Reading, refused } from "./reader.ts";

/** Reads one of these words, in any letter case. `synonyms` maps further words, in lower case, to them. */
export function choiceReader<const T extends string>(
  words: readonly T[],
  synonyms: Readonly<Record<string, NoInfer<T>>> = {},
): Reader<T> {
  const byFolded = new Map([
    ...words.map((word): [string, T] => [foldedWord(word), word]),
    ...Object.entries(synonyms),
  ]);
  const problem = `is not ${words.join(", ").replace(/, (?=[^,]*$)/, " or ")}`;
  return (given) => {
    const word = byFolded.get(foldedWord(given));
    return word === undefined ? refused(problem) : accepted(word);
  };
}

/** Reads `true`, `yes`, `on` or `1`, and their opposites, in any letter case. */
export function readBoolean(given: unknown): Reading<boolean> {
  const word = foldedWord(given);
  if (["true", "yes", "y", "on", "1"].includes(word)) return accepted(true);
  return ["false", "no", "n", "off", "0"].includes(word) ? accepted(false) : refused("is not true or false");
}

/**
 * Reads values between commas, semicolons or line ends. A space is not a separator, because a netmask may follow it.
 */
export function listReader<T>(readItem: Reader<T>): (text: string) => Reading<T[]> {
  return (text) => {
    const items = text.split(/[,;\r\n]/).filter((item) => item.trim() !== "");
    const values: T[] = [];
    for (const item of items) {
      const read = readItem(item);
      if (!read.ok) return items.length === 1 ? read : refused(`has the item ${item.trim()}, which ${read.problem}`);
      values.push(read.value);
    }
    return accepted(values);
  };
}

/** Reads a SHA-256 in hex, as OpenSSL and browsers show it. Returns it in lower case, without separators. */
export function readFingerprint(given: unknown): Reading<string> {
  const hex = foldedWord(given)
    .replace(/^sha_?256( fingerprint)? ?[:= ]/, "")
    .replace(/[: _]/g, "");
  return /^[0-9a-f]{64}$/.test(hex) ? accepted(hex) : refused("is not a SHA-256 fingerprint of 64 hex digits");
}

/** Reads a time of RFC 3339 with any offset. The seconds may be missing. Returns it in UTC. */
export function readTime(given: unknown): Reading<string> {
  const [, day, minute = "00:00", second = ":00", fraction = "", zone] = TIME.exec(plainText(given)) ?? [];
  const local = msFromRfc3339(`${day}T${minute}${second}${fraction.slice(0, 4)}Z`);
  if (local === undefined) return refused("is not a time, such as 2026-03-01T08:00:00Z");
  if (zone === undefined) {
    const time = `${day}T${minute}${second}`;
    return refused(`can mean UTC or local time: write ${time}Z, or add your offset, such as ${time}+01:00`);
  }
  const [, sign = "+", hours = "0", minutes = "0"] = /^([+-])(\d\d):?(\d\d)?$/.exec(zone) ?? [];
  return accepted(rfc3339FromMs(local - Number(`${sign}1`) * (Number(hours) * 60 + Number(minutes)) * 60_000));
}

const TIME =
  /^(\d{4}-\d\d-\d\d)(?:[t ](\d\d:\d\d)(?:(:\d\d)(\.\d+)?)? ?(z|utc|gmt|[+-](?:[01]\d|2[0-3])(?::?[0-5]\d)?)?)?$/i;
