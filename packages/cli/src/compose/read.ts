import { parseYaml, YamlError } from "../config/yaml-file.ts";
import { issueText, type Position, positionOf } from "../config/yaml-issue.ts";
import { configFailure, type Failure } from "../host/failure.ts";
import { readText } from "../host/files.ts";
import { expand } from "./expand.ts";
import { type Compose, checkCompose } from "./schema.ts";
import { substitute, type Variables } from "./variables.ts";

const MISTAKES_SHOWN = 50;

/** Reads a compose file. Throws a Failure that lists its mistakes with their lines and columns. */
export function readCompose(path: string, variables: Variables = {}): Compose {
  return parseCompose(readComposeText(path), path, variables);
}

export function readComposeText(path: string): string {
  return readText(path, "the compose file", configFailure);
}

export function parseCompose(text: string, path: string, variables: Variables = {}): Compose {
  const file = asComposeFile(path, () => parseYaml(text, "failsafe"));
  const { document, lines } = file;
  const missing = substitute(document, variables);
  if (missing.length > 0)
    throw composeFailure(path, missing, ({ offset, message }) => ({ ...lines.linePos(offset), text: message }));
  const checked = checkCompose(asComposeFile(path, () => expand(file)));
  if ("compose" in checked) return checked.compose;
  throw composeFailure(path, checked.issues, (issue) => ({
    ...positionOf(document, lines, issue.path),
    text: issueText(issue),
  }));
}

/** Turns a YamlError of `read` into a Failure. */
export function asComposeFile<T>(path: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof YamlError)) throw error;
    throw composeFailure(path, [error], ({ position, quoting }) => ({ ...position, text: quoting }));
  }
}

interface Mistake extends Position {
  readonly text: string;
}

function composeFailure<T>(path: string, all: readonly T[], describe: (one: T) => Mistake): Failure {
  const lines = all
    .slice(0, MISTAKES_SHOWN)
    .map(describe)
    .map(({ line, col, text }) => `${path}:${line}:${col}: ${text}`);
  if (all.length > lines.length) lines.push(`and ${all.length - lines.length} more`);
  return configFailure(
    all.length === 1 ? `${lines[0]}.` : `${all.length} mistakes:\n  ${lines.join("\n  ")}`,
    "Nothing was changed. For an example: arctic compose init -f example.yaml",
  );
}
