import { type Document, LineCounter, parseDocument } from "yaml";
import { issueText, type Position, positionOf } from "../config/yaml-issue.ts";
import { configFailure, type Failure } from "../host/failure.ts";
import { readText } from "../host/files.ts";
import { type Compose, checkCompose } from "./schema.ts";
import { substitute, type Variables } from "./variables.ts";

/** Reads a compose file. Throws a Failure that lists every mistake with its line and column. */
export function readCompose(path: string, variables: Variables = {}): Compose {
  return parseCompose(readText(path, "the compose file"), path, variables);
}

export function parseCompose(text: string, path: string, variables: Variables = {}): Compose {
  const { document, lines } = parseComposeDocument(text, path);
  const missing = substitute(document, variables).map(({ offset, message }) => ({
    ...lines.linePos(offset),
    text: message,
  }));
  if (missing.length > 0) throw composeFailure(path, missing);
  const checked = checkCompose(document.toJS());
  if ("compose" in checked) return checked.compose;
  throw composeFailure(
    path,
    checked.issues.map((issue) => ({ ...positionOf(document, lines, issue.path), text: issueText(issue) })),
  );
}

/** Parses the YAML with its comments. Throws a Failure for a syntax error. */
export function parseComposeDocument(text: string, path: string): { document: Document; lines: LineCounter } {
  const lines = new LineCounter();
  const document = parseDocument(text, { lineCounter: lines, uniqueKeys: true, prettyErrors: false });
  if (document.errors.length > 0) {
    throw composeFailure(
      path,
      document.errors.map((error) => ({ ...lines.linePos(error.pos[0]), text: error.message })),
    );
  }
  return { document, lines };
}

interface Mistake extends Position {
  readonly text: string;
}

function composeFailure(path: string, mistakes: readonly Mistake[]): Failure {
  const lines = mistakes.map((mistake) => `${path}:${mistake.line}:${mistake.col}: ${mistake.text}`);
  return configFailure(
    mistakes.length === 1 ? `${lines[0]}.` : `${mistakes.length} mistakes:\n  ${lines.join("\n  ")}`,
    "Nothing was changed. For an example: arctic compose init -f example.yaml",
  );
}
