import { readFileSync, statSync } from "node:fs";
import { messageOf } from "@arctic/core/internal/base";
import { foldedWord, textFromFile, withPlainSpaces } from "@arctic/core/readers";
import { isAlias, isMap, isScalar, isSeq, LineCounter, parseDocument } from "yaml";

/** The settings in a configuration file, before validation. */
export interface SettingsFile {
  /** The settings by key. `place` is `file:line`. The items of a list are joined by commas. */
  readonly entries: ReadonlyMap<string, { readonly text: string; readonly place: string }>;
  /** One line for each problem, with its place. */
  readonly problems: readonly string[];
  /** Whether every user of the host may read the file. */
  readonly isPublic?: boolean;
}

const FILE_BYTES = 64 * 1024;

/** Reads `key: value` lines of YAML. Reports keys that are not in `keys`, and a file that other users can write. */
export function readSettingsFile(path: string, keys: ReadonlySet<string>): SettingsFile {
  try {
    const { uid, mode, size } = statSync(path);
    if (uid !== 0 && uid !== process.getuid?.()) return problem(`${path} must belong to root or to the agent's user`);
    if ((mode & 0o022) !== 0) return problem(`other users can write ${path}: run chmod go-w ${path}`);
    if (size > FILE_BYTES) return problem(`${path} is larger than ${FILE_BYTES / 1024} KiB`);
    const text = textFromFile(readFileSync(path));
    if (!text.ok) return problem(`${path} ${text.problem}`);
    return { ...parseSettings(path, withPlainSpaces(text.value), keys), isPublic: (mode & 0o004) !== 0 };
  } catch (error) {
    return problem(`${path} cannot be read: ${messageOf(error)}`);
  }
}

function parseSettings(path: string, text: string, keys: ReadonlySet<string>): SettingsFile {
  const lines = new LineCounter();
  const document = parseDocument(text, { lineCounter: lines, uniqueKeys: true });
  const placeAt = (offset: number) => `${path}:${lines.linePos(offset).line}`;
  const [broken] = document.errors;
  if (broken !== undefined) {
    const what = broken.code.toLowerCase().replaceAll("_", " ");
    return problem(`${placeAt(broken.pos[0])}: not valid YAML (${what})`);
  }
  const { contents } = document;
  if (contents === null) return { entries: new Map(), problems: [] };
  if (!isMap(contents)) return problem(`${placeAt(contents.range?.[0] ?? 0)}: expected lines of the form "key: value"`);
  const entries = new Map<string, { text: string; place: string }>();
  const problems: string[] = [];
  for (const { key, value } of contents.items) {
    const name = isScalar(key) ? foldedWord(key.value).replace(/^arctic_/, "") : "";
    const place = placeAt((isScalar(key) ? key.range?.[0] : undefined) ?? 0);
    const given = textOf(isAlias(value) ? value.resolve(document) : value);
    if (!keys.has(name)) problems.push(`${place}: ${name.slice(0, 64)} is not a setting: see arctic-agent --help`);
    else if (given === undefined) problems.push(`${place}: ${name} must be a single value or a list of values`);
    else if (entries.has(name)) problems.push(`${place}: ${name} is given twice`);
    else if (given.includes("\ufffd")) problems.push(`${place}: ${name} is not UTF-8: save the file as UTF-8`);
    else entries.set(name, { text: given, place });
  }
  return { entries, problems };
}

/** Returns the value as written in the file, so that YAML does not turn `1.000` into another number. */
function textOf(node: unknown): string | undefined {
  if (node === null) return "";
  if (isScalar(node)) return node.value === null ? "" : typeof node.value === "string" ? node.value : node.source;
  if (!isSeq(node)) return undefined;
  const items = node.items.map((item) => (isScalar(item) ? textOf(item) : undefined));
  return items.every((item) => item !== undefined) ? items.join(",") : undefined;
}

function problem(text: string): SettingsFile {
  return { entries: new Map(), problems: [text] };
}
