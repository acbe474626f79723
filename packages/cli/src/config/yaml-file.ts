/**
 * Reads hand-written YAML: compose files and the configuration. Limits on size and depth make malformed files fail
 * quickly.
 */

import { withPlainSpaces } from "@arctic/core/readers";
import { Composer, type CST, type Document, Lexer, LineCounter, Parser } from "yaml";
import type { Position } from "./yaml-issue.ts";

export const YAML_LIMITS = { depth: 32, values: 200_000 } as const;

/** An error in a YAML file. `quoting` is the parser's own message, which may quote the file. */
export class YamlError extends Error {
  readonly position: Position;
  readonly quoting: string;

  constructor(position: Position, message: string, quoting = message) {
    super(message);
    this.position = position;
    this.quoting = quoting;
  }
}

export interface YamlFile {
  readonly document: Document;
  readonly lines: LineCounter;
}

/**
 * Parses one document, including its comments. With the `failsafe` schema, every scalar remains the string that was
 * written.
 * @throws YamlError
 */
export function parseYaml(given: string, schema: "core" | "failsafe"): YamlFile {
  const text = withPlainSpaces(given);
  const lines = new LineCounter();
  // The library's duplicate-key check is quadratic and too slow for large mappings, so enable it only for the `core`
  // schema.
  const composer = new Composer({ schema, uniqueKeys: schema === "core" });
  const [document, ...more] = composer.compose(tokensOf(text, lines), true, text.length);
  if (document === undefined) throw new Error("the composer made no document");
  const [error] = document.errors;
  if (error !== undefined) {
    const message = `not valid YAML (${error.code.toLowerCase().replaceAll("_", " ")})`;
    throw new YamlError(lines.linePos(error.pos[0]), message, error.message);
  }
  const second = more.find(({ contents }) => contents !== null && contents.range[1] > contents.range[0]);
  if (second !== undefined) throw new YamlError(lines.linePos(second.range[0]), "a second document begins here");
  return { document, lines };
}

function* tokensOf(text: string, lines: LineCounter): Generator<CST.Token> {
  const parser = new Parser(lines.addNewLine);
  lines.addNewLine(0);
  let count = 0;
  for (const lexeme of new Lexer().lex(text)) {
    yield* parser.next(lexeme);
    if (lexeme === ":" || lexeme === "," || lexeme === "-" || lexeme === "?" || lexeme === "---") count += 1;
    // The stack also holds the document and the innermost scalar.
    if (parser.stack.length > YAML_LIMITS.depth + 2) throw new YamlError(lines.linePos(parser.offset), TOO_DEEP);
    if (count > YAML_LIMITS.values) throw new YamlError(lines.linePos(parser.offset), TOO_MANY);
  }
  yield* parser.end();
}

export const TOO_DEEP = `the file is nested more than ${YAML_LIMITS.depth} deep`;
export const TOO_MANY = `the file has more than ${YAML_LIMITS.values} values, including those that its aliases repeat`;
