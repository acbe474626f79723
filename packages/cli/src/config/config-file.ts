import { LineCounter, parseDocument, stringify } from "yaml";
import { environmentOf } from "../host/environment.ts";
import { configFailure, type Failure } from "../host/failure.ts";
import { readPrivate, replacePrivate } from "../host/files.ts";
import { type Config, EMPTY_CONFIG } from "./config.ts";
import { configSchema } from "./schema.ts";
import { issueText, positionOf } from "./yaml-issue.ts";

/** The file that `--config` or the environment names. */
export function configPathOf(flags: { readonly config?: string | undefined }): string {
  return flags.config ?? environmentOf().configPath;
}

/** Reads the configuration. An absent file is an empty configuration. Throws a Failure if other users can open the file. */
export function readConfig(path: string): Config {
  const text = readPrivate(path, "the configuration file");
  return text === undefined ? EMPTY_CONFIG : parseConfig(text, path);
}

/** Replaces the whole file in one step, with mode 0600. A path that ends with `.json` gets JSON. */
export function writeConfig(path: string, config: Config): void {
  const text = path.endsWith(".json") ? `${JSON.stringify(config, null, 2)}\n` : stringify(config, { lineWidth: 0 });
  replacePrivate(path, text, "the configuration file");
}

/** Throws a Failure if the file cannot be written. Call it before a secret is created, so that the secret can be saved. */
export function requireWritable(path: string): void {
  writeConfig(path, readConfig(path));
}

export function parseConfig(text: string, path: string): Config {
  const lines = new LineCounter();
  const document = parseDocument(text, { lineCounter: lines, uniqueKeys: true });
  const [broken] = document.errors;
  if (broken !== undefined) {
    const { line, col } = lines.linePos(broken.pos[0]);
    // The parser's message quotes the file, which holds secrets. Its code does not.
    throw malformed(`${path}:${line}:${col}`, `not valid YAML (${broken.code.toLowerCase().replaceAll("_", " ")})`);
  }
  const value: Partial<Config> = document.toJS() ?? {};
  const checked = configSchema.safeParse(value);
  // Not the parsed data, which has the fields in another order.
  if (checked.success) return { ...value, clusters: value.clusters ?? {}, preferences: value.preferences ?? {} };
  const [issue = { path: [], message: "is not a configuration" }] = checked.error.issues;
  const { line, col } = positionOf(document, lines, issue.path);
  throw malformed(`${path}:${line}:${col}`, issueText(issue));
}

function malformed(where: string, what: string): Failure {
  return configFailure(
    `${where}: ${what}.`,
    "Correct the file. If a newer version of arctic wrote it, use that version, or another file with --config.",
  );
}
