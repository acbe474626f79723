/** Reads whole numbers and rates. */

import { accepted, ambiguous, plainText, type Reader, type Reading, refused } from "./reader.ts";

const MAX_RATE_MBPS = 1_000_000;

/** Reads whole numbers in a range: `1000`, `"1000"`, `1 000`, `1,000,000`, `1000.0`, `1e3`, `0x3e8`. `010` is ten. */
export function integerReader(least: number, most: number = Number.MAX_SAFE_INTEGER): Reader<number> {
  const range = most === Number.MAX_SAFE_INTEGER ? `of at least ${least}` : `from ${least} to ${most}`;
  return (given) => wholeNumber(plainText(given), 0, { least, most, problem: `is not a whole number ${range}` });
}

/** Reads a rate in Mbit/s: `100`, `100M`, `100 Mbit/s`, `2.5Gbps`, `10 MByte/s`. `unlimited` is 0. */
export function readRate(given: unknown): Reading<number> {
  const text = plainText(given);
  if (/^(unlimited|none|off)$/i.test(text)) return accepted(0);
  const bounds = {
    least: 0,
    most: MAX_RATE_MBPS,
    problem: `is not a rate from 0 to ${MAX_RATE_MBPS} whole Mbit/s, such as 100, 100M or 2.5Gbit/s`,
  };
  const [, digits, prefix = "", unit = "", per = ""] = RATE.exec(text) ?? [];
  if (digits === undefined || prefix + unit === "") return wholeNumber(text, 0, bounds);
  const exponent = 3 * ["", "k", "m", "g", "t"].indexOf(prefix.toLowerCase()) - 6;
  const bits = wholeNumber(digits, exponent, bounds);
  if (/^byte/i.test(unit)) return wholeNumber(digits, exponent, bounds, 8);
  // B is the symbol for bytes, but people also write it for bits, so it is ambiguous. In an all-capital MBPS the B
  // implies nothing, and is read as bits.
  if (unit !== "B" || per === "PS" || !bits.ok || bits.value === 0) return bits;
  return ambiguous(`${bits.value} Mbit/s`, `${bits.value * 8} Mbit/s`);
}

const RATE = /^([+\d.,][\d.,_'\u2019 ]*?) ?([kmgt]?)(bits?|bytes?|b)?(ps|\/s|\/sec)?$/i;

interface Bounds {
  readonly least: number;
  readonly most: number;
  readonly problem: string;
}

/** The number times 10^exponent times the factor, if that is whole and within the bounds. */
function wholeNumber(text: string, exponent: number, { least, most, problem }: Bounds, factor = 1): Reading<number> {
  // The point groups thousands in some countries, and the comma in others.
  const [, whole, fraction] = /^([+-]?[1-9]\d{0,2})[.,](\d{3})$/.exec(text) ?? [];
  if (whole !== undefined) return ambiguous(String(Number(`${whole}.${fraction}`)), `${whole}${fraction}`);
  // The exponent is applied to the text, because 1.1 * 1000 is not 1100 in floating point.
  const value = factor * Number(exponent === 0 ? literalOf(text) : `${literalOf(text)}e${exponent}`);
  return Number.isInteger(value) && value >= least && value <= most ? accepted(value || 0) : refused(problem);
}

/** Rewrites the number as a JavaScript literal, or returns the text `NaN`. */
function literalOf(text: string): string {
  if (/^0(x[0-9a-f]+|o[0-7]+)$/i.test(text)) return text;
  const [, grouped, separator = "", decimals = ""] = GROUPED.exec(text) ?? [];
  if (grouped !== undefined && !decimals.startsWith(separator))
    return grouped.replaceAll(separator, "") + decimals.replace(",", ".");
  return /^[+-]?(\d+([.,]\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(text) ? text.replace(",", ".") : "NaN";
}

const GROUPED = /^([+-]?[1-9]\d{0,2}([.,_'\u2019 ])\d{3}(?:\2\d{3})*)([.,]\d+)?$/;
