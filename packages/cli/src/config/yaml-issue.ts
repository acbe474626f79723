import { foldedWord } from "@arctic/core/readers";
import { type Document, isCollection, isMap, isNode, isPair, isScalar, isSeq, type LineCounter, type Node } from "yaml";
import type * as z from "zod";

export interface Position {
  readonly line: number;
  readonly col: number;
}

export interface Issue {
  readonly path: readonly PropertyKey[];
  readonly message: string;
}

/**
 * Formats a zod issue as a sentence, such as `peers[0].address is missing`. Arctic's own messages start with a verb.
 */
export function issueText({ path, message }: Issue): string {
  const field = path.reduce<string>(
    (text, step) => (typeof step === "number" ? `${text}[${step}]` : `${text}${text === "" ? "" : "."}${String(step)}`),
    "",
  );
  return `${field === "" ? "the file" : field} ${message.charAt(0).toLowerCase()}${message.slice(1)}`;
}

/** Rephrases zod's built-in issues so that they can follow a field name. Pass it to `safeParse` as `error`. */
export function predicateOf(issue: z.core.$ZodRawIssue): string | undefined {
  if (issue.code === "unrecognized_keys")
    return `has an unknown field: ${issue.keys.map((key) => `"${key}"`).join(", ")}`;
  if (issue.code !== "invalid_type") return undefined;
  const { input, expected } = issue;
  if (input === undefined) return "is missing";
  return `must be of type ${expected}, not ${input === null ? "null" : Array.isArray(input) ? "array" : typeof input}`;
}

/**
 * Returns the 1-based line and column of a field. For a missing field, returns the position of the deepest existing
 * parent.
 */
export function positionOf(document: Document, lines: LineCounter, path: readonly PropertyKey[]): Position {
  const at = lines.linePos(offsetOf(document.contents, path));
  return { line: Math.max(1, at.line), col: Math.max(1, at.col) };
}

function offsetOf(start: Node | null, path: readonly PropertyKey[]): number {
  let node: unknown = start;
  let offset = offsetOfNode(node) ?? 0;
  for (const step of path) {
    if (isMap(node)) {
      const pair = node.items.find(
        (item) =>
          isPair(item) && isScalar(item.key) && (item.key.value === step || foldedWord(item.key.value) === step),
      );
      if (pair === undefined) return offset;
      offset = offsetOfNode(pair.key) ?? offset;
      node = pair.value;
    } else if (isSeq(node) && typeof step === "number") {
      node = node.items[step];
      offset = offsetOfNode(node) ?? offset;
    } else return offset;
  }
  // Point to the key of a list or mapping, and to the value of a scalar.
  return isCollection(node) ? offset : (offsetOfNode(node) ?? offset);
}

function offsetOfNode(node: unknown): number | undefined {
  return isNode(node) ? (node.range?.[0] ?? undefined) : undefined;
}
