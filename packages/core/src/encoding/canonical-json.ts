import * as LIMITS from "../base/limits.ts";

/**
 * RFC 8785 canonical JSON, restricted to what Arctic signs: plain objects, arrays, well-formed strings, finite numbers,
 * booleans and null, nested at most 8 deep. Throws a TypeError that names the place for anything else (NaN, undefined,
 * lone surrogates, class instances, `__proto__` keys, cycles).
 */
export function canonicalJson(value: unknown): string {
  return write(value, []);
}

/** `path` leads to the value, for error messages. It is a stack that all levels share. */
function write(value: unknown, path: (string | number)[]): string {
  switch (typeof value) {
    case "string":
      return writeString(value, path);
    case "number":
      if (!Number.isFinite(value)) throw complaint(path, "is not a finite number");
      // RFC 8785 section 3.2.2.3 writes numbers as ECMAScript does, and -0 as 0.
      return String(value);
    case "boolean":
      return String(value);
    case "object":
      if (value === null) return "null";
      if (path.length >= LIMITS.signedDepth) throw complaint(path, `is nested more than ${LIMITS.signedDepth} deep`);
      return Array.isArray(value) ? writeArray(value, path) : writeObject(value, path);
    default:
      throw complaint(path, `is ${typeof value}, which JSON cannot carry`);
  }
}

/** Matches printable ASCII without quotes and backslashes. Most strings match, and need no JSON escapes. */
const PLAIN = /^[ !#-[\]-~]*$/;

function writeString(value: string, path: (string | number)[]): string {
  if (PLAIN.test(value)) return `"${value}"`;
  if (!value.isWellFormed()) throw complaint(path, "holds a lone surrogate");
  // JSON.stringify escapes exactly as RFC 8785 section 3.2.2.2 asks for well-formed strings.
  return JSON.stringify(value);
}

function writeArray(values: readonly unknown[], path: (string | number)[]): string {
  let text = "";
  for (let index = 0; index < values.length; index += 1) {
    path.push(index);
    text += `${index === 0 ? "" : ","}${write(values[index], path)}`;
    path.pop();
  }
  return `[${text}]`;
}

function writeObject(value: object, path: (string | number)[]): string {
  const prototype = Object.getPrototypeOf(value);
  if (prototype !== Object.prototype && prototype !== null) throw complaint(path, "is not a plain object");
  if (Object.getOwnPropertySymbols(value).length > 0) throw complaint(path, "has a symbol key");
  const members = value as Record<string, unknown>;
  let text = "";
  // Default sort compares UTF-16 code units, the order of RFC 8785 section 3.2.3.
  for (const key of Object.keys(value).sort()) {
    if (key === "__proto__") throw complaint(path, "has a __proto__ key");
    path.push(key);
    text += `${text === "" ? "" : ","}${writeString(key, path)}:${write(members[key], path)}`;
    path.pop();
  }
  return `{${text}}`;
}

function complaint(path: readonly (string | number)[], text: string): TypeError {
  const place = path.map((step) => (typeof step === "number" ? `[${step}]` : `.${step}`)).join("");
  return new TypeError(`$${place} ${text}`);
}
