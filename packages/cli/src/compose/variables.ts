import { type Document, isScalar, visit } from "yaml";
import { usageFailure } from "../host/failure.ts";
import { readText } from "../host/files.ts";

export type Variables = Readonly<Record<string, string | undefined>>;

/** A variable without a value. */
export interface Missing {
  /** Offset of the YAML scalar in the text. */
  readonly offset: number;
  readonly message: string;
}

/**
 * Replaces `${NAME}` and `${NAME:-default}` in the document's values. `$${` becomes `${`.
 * Returns the variables that have no value.
 */
export function substitute(document: Document, variables: Variables): Missing[] {
  const missing: Missing[] = [];
  visit(document, {
    Scalar(key, node) {
      if (key === "key" || !isScalar(node) || typeof node.value !== "string" || !node.value.includes("${")) return;
      node.value = node.value.replace(PLACEHOLDER, (_, escaped?: string, name?: string, otherwise?: string) => {
        if (escaped !== undefined || name === undefined) return "${";
        const value = variables[name] ?? otherwise;
        if (value === undefined) {
          missing.push({ offset: node.range?.[0] ?? 0, message: `the variable ${name} has no value` });
        }
        return value ?? "";
      });
    },
  });
  return missing;
}

/** Escapes `${` for a compose file. */
export function escapeVariables(text: string): string {
  return text.replaceAll("${", () => "$${");
}

/**
 * Reads `NAME=value` lines. Skips empty lines and comments (#). `util.parseEnv` would cut a value at `#`, and drop a
 * malformed line without an error.
 */
export function readEnvFile(path: string): Variables {
  const lines = readText(path, "the variables file").split("\n");
  return Object.fromEntries(
    lines.flatMap((line, index) => {
      if (/^\s*(#|$)/.test(line)) return [];
      const [, name, value = ""] = /^\s*(?:export\s+)?([A-Za-z_]\w*)\s*=(.*)$/.exec(line) ?? [];
      // The message omits the line, because it may contain a secret.
      if (name === undefined) throw usageFailure(`${path}:${index + 1}: is not NAME=value.`);
      return [[name, unquoted(value.trim())]];
    }),
  );
}

const PLACEHOLDER = /\$(\$)\{|\$\{([A-Za-z_]\w*)(?::-([^}]*))?\}/g;

function unquoted(text: string): string {
  return /^(["']).*\1$/.test(text) ? text.slice(1, -1) : text;
}
