import { foldedWord } from "@arctic/core/readers";
import { isMap, isScalar } from "yaml";
import { parseYaml, YamlError } from "../config/yaml-file.ts";
import { type Issue, issueText, type Position, positionOf } from "../config/yaml-issue.ts";
import { configFailure, type Failure } from "../host/failure.ts";
import { readText } from "../host/files.ts";
import { expand } from "./expand.ts";
import { type Compose, checkCompose } from "./schema.ts";
import { substitute, type Variables } from "./variables.ts";

const REFUSALS_SHOWN = 50;

export function readComposeText(path: string): string {
  return readText(path, "the compose file", configFailure);
}

/**
 * Parses and validates a compose file. Throws a Failure that lists the errors with their lines and columns.
 * @param isGroup whether the cluster has a group that the file does not define
 */
export function parseCompose(
  text: string,
  path: string,
  variables: Variables = {},
  isGroup?: (name: string) => boolean,
): Compose {
  const file = asComposeFile(path, () => parseYaml(text, "failsafe"));
  const { document, lines } = file;
  const missing = substitute(document, variables);
  if (missing.length > 0)
    throw composeFailure(path, missing, ({ offset, message }) => ({ ...lines.linePos(offset), text: message }));
  const { checked, isPartial } = checkAsFarAsPossible(
    asComposeFile(path, () => expand(file)),
    isGroup,
  );
  if ("compose" in checked) {
    const named = sectionsIn(document);
    const omitsServices = checked.compose.services.length === 0 && !named.includes("services");
    return { ...withEmptySections(checked.compose, named), ...(omitsServices && { omitsServices }) };
  }
  const describe = (issue: Issue) => ({ ...positionOf(document, lines, issue.path), text: issueText(issue) });
  throw composeFailure(path, checked.issues, describe, isPartial);
}

/**
 * Checks the file. Zod passes the issues of a list as the arguments of one call, which overflows the stack at about
 * 100,000 issues. In that case, this checks ever shorter beginnings of the lists, and never returns a valid file.
 */
function checkAsFarAsPossible(
  value: unknown,
  isGroup: ((name: string) => boolean) | undefined,
  maxEntries = Number.POSITIVE_INFINITY,
): { checked: ReturnType<typeof checkCompose>; isPartial: boolean } {
  const isPartial = Number.isFinite(maxEntries);
  try {
    const checked = checkCompose(isPartial ? shortened(value, maxEntries) : value, isGroup);
    if (!isPartial || "issues" in checked) return { checked, isPartial };
    const message = "has too many errors to list";
    return { checked: { issues: [{ path: [], message }] }, isPartial };
  } catch (error) {
    if (!(error instanceof RangeError) || maxEntries <= 1) throw error;
    return checkAsFarAsPossible(value, isGroup, isPartial ? maxEntries / 4 : 16_384);
  }
}

function shortened(value: unknown, maxEntries: number): unknown {
  if (Array.isArray(value)) return value.slice(0, maxEntries).map((entry) => shortened(entry, maxEntries));
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, shortened(field, maxEntries)]));
}

const LIST_SECTIONS = ["networks", "failovers", "devices", "names", "domains", "access"] as const;

/** A section with nothing under it is an empty list: its author has removed the last entry. */
function withEmptySections(compose: Compose, named: readonly string[]): Compose {
  const empty = LIST_SECTIONS.filter((section) => named.includes(section) && compose[section] === undefined);
  return { ...compose, ...Object.fromEntries(empty.map((section) => [section, []])) };
}

function sectionsIn({ contents }: ReturnType<typeof parseYaml>["document"]): string[] {
  return isMap(contents) ? contents.items.map(({ key }) => foldedWord(isScalar(key) ? key.value : "")) : [];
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

interface PlacedRefusal extends Position {
  readonly text: string;
}

function composeFailure<T>(
  path: string,
  all: readonly T[],
  describe: (one: T) => PlacedRefusal,
  isPartial = false,
): Failure {
  const lines = all
    .slice(0, REFUSALS_SHOWN)
    .map(describe)
    .map(({ line, col, text }) => `${path}:${line}:${col}: ${text}`);
  if (all.length > lines.length) lines.push(`and ${all.length - lines.length} more`);
  return configFailure(
    all.length === 1
      ? `${lines[0]}.`
      : `${isPartial ? "more than " : ""}${all.length} mistakes:\n  ${lines.join("\n  ")}`,
    "Nothing was changed. For an example: arctic compose init -f example.yaml",
  );
}
