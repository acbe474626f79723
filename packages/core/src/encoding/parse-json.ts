/**
 * A strict JSON parser (RFC 8259). It trusts `JSON.parse` only if the result prints as the same text, because
 * `JSON.parse` hides duplicate keys and the spelling of numbers.
 */

import * as LIMITS from "../base/limits.ts";
import type { JsonValue } from "./json.ts";
import { textFromUtf8 } from "./utf8.ts";

/**
 * Parses JSON from another peer. Throws a SyntaxError if two readers could see different values, or if the value could
 * not be signed again: duplicate keys, `__proto__`, a byte order mark, bad UTF-8, lone surrogates, nesting over 16, and
 * numbers in another form than the canonical one (`1.0`, `1e3`, `-0`, 2^53 + 1).
 * @example
 * ```ts
 * const received = verifyRecord(crypto, parseJson(text));
 * ```
 */
export function parseJson(input: string | Uint8Array): JsonValue {
  const text = typeof input === "string" ? input : textFromUtf8(input);
  if (text === undefined) throw new SyntaxError("the JSON is not valid UTF-8");
  if (text.charCodeAt(0) === 0xfeff) throw new SyntaxError("the JSON begins with a byte order mark");
  const plain = parsePlain(text);
  if (plain !== undefined) return plain;
  const reader = { text: wellFormed(text), at: 0 };
  const value = readValue(reader, 0);
  if (peek(reader) !== "") throw unexpected(reader);
  return value;
}

/** Returns the value of a text as `JSON.stringify` writes it, which has no duplicate key and only canonical numbers. */
function parsePlain(text: string): JsonValue | undefined {
  if (text.includes("__proto__") || text.includes("\\ud")) return undefined;
  try {
    const value = JSON.parse(text) as JsonValue;
    return isShallow(value, LIMITS.parseDepth) && JSON.stringify(value) === text ? value : undefined;
  } catch {
    return undefined;
  }
}

function isShallow(value: unknown, depthLeft: number): boolean {
  if (typeof value !== "object" || value === null) return true;
  return depthLeft > 0 && Object.values(value).every((part) => isShallow(part, depthLeft - 1));
}

interface Reader {
  readonly text: string;
  at: number;
}

function readValue(reader: Reader, depth: number): JsonValue {
  const first = peek(reader);
  if (first === '"') return readString(reader);
  if (first !== "{" && first !== "[") return readLiteral(reader);
  if (depth === LIMITS.parseDepth) throw new SyntaxError(`the JSON is nested more than ${LIMITS.parseDepth} deep`);
  reader.at += 1;
  return first === "{" ? readObject(reader, depth + 1) : readArray(reader, depth + 1);
}

function readObject(reader: Reader, depth: number): JsonValue {
  const object: Record<string, JsonValue> = {};
  for (let isFirst = true; !accept(reader, "}"); isFirst = false) {
    if (!isFirst) expect(reader, ",");
    const key = readString(reader);
    if (key === "__proto__") throw new SyntaxError("the JSON has a __proto__ key");
    if (Object.hasOwn(object, key)) throw new SyntaxError("the JSON has a duplicate key");
    expect(reader, ":");
    object[key] = readValue(reader, depth);
  }
  return object;
}

function readArray(reader: Reader, depth: number): JsonValue {
  const list: JsonValue[] = [];
  while (!accept(reader, "]")) {
    if (list.length > 0) expect(reader, ",");
    list.push(readValue(reader, depth));
  }
  return list;
}

function readString(reader: Reader): string {
  expect(reader, '"');
  const { text, at: start } = reader;
  let end = start;
  while (end < text.length && text[end] !== '"') end += text[end] === "\\" ? 2 : 1;
  reader.at = end + 1;
  // An escape such as \ud800 is well-formed text but not a well-formed string.
  return wellFormed(JSON.parse(text.slice(start - 1, end + 1)) as string);
}

const LITERAL = /([-0-9][0-9.eE+-]*)|true|false|null/y;

function readLiteral(reader: Reader): JsonValue {
  LITERAL.lastIndex = reader.at;
  const [token, digits] = LITERAL.exec(reader.text) ?? [];
  if (token === undefined) throw unexpected(reader);
  reader.at += token.length;
  if (digits === undefined) return token === "null" ? null : token === "true";
  if (String(Number(digits)) !== digits)
    throw new SyntaxError(`the JSON has a number that is not in its canonical form: ${digits.slice(0, 32)}`);
  return Number(digits);
}

/** Skips white space and returns the next character, or "" at the end. */
function peek(reader: Reader): string {
  for (; ; reader.at += 1) {
    const next = reader.text.charAt(reader.at);
    if (next !== " " && next !== "\t" && next !== "\r" && next !== "\n") return next;
  }
}

function accept(reader: Reader, character: string): boolean {
  if (peek(reader) !== character) return false;
  reader.at += 1;
  return true;
}

function expect(reader: Reader, character: string): void {
  if (!accept(reader, character)) throw unexpected(reader);
}

function wellFormed(text: string): string {
  if (!text.isWellFormed()) throw new SyntaxError("the JSON holds a lone surrogate");
  return text;
}

function unexpected(reader: Reader): SyntaxError {
  return new SyntaxError(`the JSON is not well-formed at character ${reader.at}`);
}
