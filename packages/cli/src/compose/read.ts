import { foldedWord } from "@arctic/core/readers";
import { isMap, isScalar } from "yaml";
import { parseYaml, YamlError } from "../config/yaml-file.ts";
import { issueText, type Position, positionOf } from "../config/yaml-issue.ts";
import { configFailure, type Failure } from "../host/failure.ts";
import { readText } from "../host/files.ts";
import { hasAccessSections } from "./access-schema.ts";
import { expand } from "./expand.ts";
import { type Compose, checkCompose } from "./schema.ts";
import { substitute, type Variables } from "./variables.ts";

const MISTAKES_SHOWN = 50;

export function readComposeText(path: string): string {
  return readText(path, "the compose file", configFailure);
}

/** Parses and validates a compose file. Throws a Failure that lists the errors with their lines and columns. */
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

/**
 * Returns the sections that are present but empty. `--prune` deletes nothing from them, although their author may have
 * removed the last entry and expect it to be deleted.
 */
export function unprunedSections(text: string, compose: Compose): string[] {
  const { contents } = parseYaml(text, "failsafe").document;
  const named = isMap(contents) ? contents.items.map(({ key }) => foldedWord(isScalar(key) ? key.value : "")) : [];
  const sections = hasAccessSections(compose)
    ? (["failovers", "devices"] as const)
    : (["networks", "failovers", "devices", "access"] as const);
  return sections.filter((section) => named.includes(section) && compose[section] === undefined);
}

/** Calls `read`, and converts a YamlError to a Failure. */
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
