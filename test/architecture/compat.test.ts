/**
 * Support for old releases lives in the `compat` folders. Other source files ask for a capability, and name no release.
 */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import ts from "typescript";
import { describe, expect, it } from "vitest";

const ROOT = join(import.meta.dirname, "../..");
const PACKAGES = ["core", "host", "team", "dataplane", "client", "controlplane", "agent", "cli", "dashboard"];

/** Database migrations stay with their store. */
const MIGRATIONS = /\/migrations\.ts$/;

/** The strings of these files may name a release, because users read them. Their comments may not. */
const FILES_WITH_MESSAGES = [
  "packages/cli/src/commands/cluster/upgrade.ts",
  "packages/cli/src/commands/services/approve.ts",
  "packages/cli/src/devices/view.ts",
  "packages/cli/src/ticket/succession.ts",
  "packages/client/src/portable/issued-file.ts",
  "packages/client/src/portable/traffic/gateway-poll.ts",
  "packages/client/src/schema/cluster.ts",
  "packages/core/src/faults/policy.ts",
];

/** A number such as 0.4 or 0.2.0, unless it is part of an address or has a unit. */
const NUMBER = /(?<![\w.])0\.[1-9](\.\d+)?(?!\w|\.\d| (%|s|ms)(?!\w))/;
const WORDS = /\bold(er)? (release|agent|data plane)/i;

interface Mention {
  readonly line: number;
  readonly place: "comment" | "string";
}

describe("outside the compat folders", () => {
  const mentions = PACKAGES.flatMap((name) => globSync(`packages/${name}/src/**/*.{ts,tsx}`, { cwd: ROOT }))
    .filter((path) => !path.includes("/src/compat/") && !MIGRATIONS.test(path))
    .flatMap((path) => mentionsIn(path, readFileSync(join(ROOT, path), "utf8")).map((one) => ({ path, ...one })));

  it("no source file mentions a release", () => {
    const misplaced = mentions.filter(({ path, place }) => place === "comment" || !FILES_WITH_MESSAGES.includes(path));
    expect(misplaced.map(({ path, line }) => `${path}:${line}`)).toEqual([]);
  });

  it("each file whose messages may name a release still has such a message", () => {
    expect(FILES_WITH_MESSAGES.filter((file) => !mentions.some(({ path }) => path === file))).toEqual([]);
  });
});

describe("a compat file", () => {
  it("names the release that it serves in its first comment", () => {
    const unnamed = PACKAGES.flatMap((name) => globSync(`packages/${name}/src/compat/**/*.ts`, { cwd: ROOT })).filter(
      (path) => {
        const [comment = ""] = /^\/\*\*.*?\*\//s.exec(readFileSync(join(ROOT, path), "utf8")) ?? [];
        return !NUMBER.test(comment);
      },
    );
    expect(unnamed).toEqual([]);
  });
});

describe("the search for releases", () => {
  it.each([
    "// A 0.3 peer refuses this.\nsend();",
    "/** Absent before 0.5. */\nfunction read() {}",
    "interface Reply {\n/** A 0.4 agent omits this. */\nmtu?: number }",
    'const isOld = version === "0.4.0";',
    "function send() {\n// Wait for an older agent.\n}",
  ])("finds %j", (source) => {
    expect(mentionsIn("sample.ts", source)).toHaveLength(1);
  });

  it.each([
    "interface Reply {\n/** Absent before 0.5. */\nmtu?: number }",
    "/** @deprecated The name in 0.1. */\nconst limit = 1;",
    'const share = 0.5, address = "10.0.0.1"; // Waits 0.2 s.',
  ])("accepts %j", (source) => {
    expect(mentionsIn("sample.ts", source)).toEqual([]);
  });
});

/**
 * Finds the comments and strings that mention a release. Two kinds of doc comment do not count: a comment with
 * `@deprecated`, and a note on a field or a member of an object that says what differs "before 0.x".
 */
function mentionsIn(path: string, source: string): Mention[] {
  if (!mentionsRelease(source)) return [];
  const file = ts.createSourceFile(path, source, ts.ScriptTarget.Latest, true);
  const mentionByStart = new Map<number, Mention>();
  const add = (start: number, place: Mention["place"]) =>
    mentionByStart.set(start, { line: file.getLineAndCharacterOfPosition(start).line + 1, place });
  const seenComments = new Set<number>();

  const visit = (node: ts.Node): void => {
    if (ts.isJSDoc(node)) return;
    // A list starts where its first element does. Leave the comments there to the element.
    const ranges = node.kind === ts.SyntaxKind.SyntaxList ? [] : commentsBefore(node, source);
    for (const { pos, end } of ranges.filter((range) => !seenComments.has(range.pos))) {
      seenComments.add(pos);
      if (mentionsRelease(withoutAllowedNotes(source.slice(pos, end), node))) add(pos, "comment");
    }
    const isText = ts.isStringLiteral(node) || ts.isTemplateLiteralToken(node) || ts.isJsxText(node);
    if (isText && mentionsRelease(node.getText()) && !isQuantile(node)) add(node.getStart(), "string");
    for (const child of node.getChildren()) visit(child);
  };
  visit(file);
  return [...mentionByStart.values()];
}

function mentionsRelease(text: string): boolean {
  return NUMBER.test(text) || WORDS.test(text);
}

function commentsBefore({ pos }: ts.Node, source: string): ts.CommentRange[] {
  return [...(ts.getTrailingCommentRanges(source, pos) ?? []), ...(ts.getLeadingCommentRanges(source, pos) ?? [])];
}

function withoutAllowedNotes(comment: string, node: ts.Node): string {
  if (!comment.startsWith("/**")) return comment;
  if (comment.includes("@deprecated")) return "";
  return isField(node) ? comment.replaceAll(/before 0\.\d/g, "") : comment;
}

/** True for a field of a type or an object, a member of a union, and a schema that several replies use as a field. */
function isField(node: ts.Node): boolean {
  const isSchema = ts.isVariableStatement(node) && /\bz\s*\.(object|array)\(/.test(node.getText());
  const isMember = ts.isPropertySignature(node) || ts.isMethodSignature(node) || ts.isPropertyAssignment(node);
  return isMember || node.kind === ts.SyntaxKind.BarToken || isSchema;
}

function isQuantile({ parent }: ts.Node): boolean {
  return ts.isPropertyAssignment(parent) && parent.name.getText() === "quantile";
}
