import { stringify } from "yaml";
import { environmentOf } from "../host/environment.ts";
import { configFailure, type Failure } from "../host/failure.ts";
import { readPrivate, replacePrivate } from "../host/files.ts";
import { type Config, EMPTY_CONFIG } from "./config.ts";
import { configSchema } from "./schema.ts";
import { parseYaml, YamlError } from "./yaml-file.ts";
import { issueText, positionOf, predicateOf } from "./yaml-issue.ts";

/** The file that `--config` or the environment names. */
export function configPathOf(flags: { readonly config?: string | undefined }): string {
  return flags.config ?? environmentOf().configPath;
}

/** Caches the last parse, because a command reads the file several times. */
let parsed: { readonly text: string; readonly config: Config } | undefined;

/** Reads the configuration. An absent file is an empty configuration. Throws a Failure if other users can open the file. */
export function readConfig(path: string): Config {
  const text = readPrivate(path, "the configuration file");
  if (text === undefined) return EMPTY_CONFIG;
  if (parsed?.text !== text) parsed = { text, config: parseConfig(text, path) };
  return parsed.config;
}

/** Replaces the file atomically, with mode 0600. Writes JSON if the path ends with `.json`. */
export function writeConfig(path: string, config: Config): void {
  const text = path.endsWith(".json") ? `${JSON.stringify(config, null, 2)}\n` : stringify(config, { lineWidth: 0 });
  replacePrivate(path, text, "the configuration file");
}

/** Throws a Failure if the file cannot be written. Call it before a secret is created, so that the secret can be saved. */
export function requireWritable(path: string): void {
  writeConfig(path, readConfig(path));
}

export function parseConfig(text: string, path: string): Config {
  const { document, lines, value } = yamlIn(text, path);
  const checked = configSchema.safeParse(value, { error: predicateOf });
  // Return the original value, because the parsed data has its fields in a different order.
  if (checked.success)
    return {
      ...value,
      clusters: value.clusters ?? {},
      preferences: { ...value.preferences, ...checked.data.preferences },
    };
  const [issue = { path: [], message: "is not a configuration" }] = checked.error.issues;
  const { line, col } = positionOf(document, lines, issue.path);
  throw malformed(`${path}:${line}:${col}`, issueText(issue));
}

function yamlIn(text: string, path: string) {
  try {
    const file = parseYaml(text, "core");
    return { ...file, value: (file.document.toJS() ?? {}) as Partial<Config> };
  } catch (error) {
    if (error instanceof ReferenceError) throw malformed(path, "an alias has no anchor, or expands to too many values");
    if (!(error instanceof YamlError)) throw error;
    // Avoid the parser's own message, which quotes the file and so can reveal secrets.
    throw malformed(`${path}:${error.position.line}:${error.position.col}`, error.message);
  }
}

function malformed(where: string, what: string): Failure {
  return configFailure(
    `${where}: ${what}.`,
    "Correct the file. If a newer version of arctic wrote it, use that version, or another file with --config.",
  );
}
