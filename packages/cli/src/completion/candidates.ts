import type { Command } from "@oclif/core/command";
import { withUsualNames } from "../oclif/topics.ts";
import type { Named } from "../session/name-cache.ts";

/** The commands in oclif's manifest, by id (`topic:verb`). */
export type Commands = Readonly<Record<string, KnownCommand>>;
type KnownCommand = Pick<Command.Cached, "args" | "flags" | "summary">;

/** A word that can come next on the command line, with its description. */
export interface Candidate {
  readonly value: string;
  readonly description: string;
}

/** The candidates for the word that is being typed. With `files` the shell offers file names. */
export type Completions =
  { readonly type: "candidates"; readonly candidates: readonly Candidate[] } | { readonly type: "files" };

/** The objects that a command line can name. */
export interface KnownNames {
  readonly peers: readonly Named[];
  readonly services: readonly Named[];
  readonly clusters: readonly Named[];
  /** Named servers and forwarded domains. */
  readonly dnsNames?: readonly string[] | undefined;
}

/** Completes a command line. `words` are the words after `arctic`. The last word is being typed and may be empty. */
export function completionsFor(words: readonly string[], commands: Commands, names: KnownNames): Completions {
  const typed = words.at(-1) ?? "";
  const before = withUsualNames(words.slice(0, -1));
  const found = commandIn(before, commands);
  if (found === undefined) return matching(typed, nextWords(before, commands));
  const { command, rest } = found;

  const [, inlineFlag, inlineValue] = /^--([\w-]+)=(.*)$/.exec(typed) ?? [];
  if (inlineFlag !== undefined && inlineValue !== undefined) {
    const completions = valuesOfFlag(inlineFlag, command.flags[inlineFlag], inlineValue, names);
    if (completions.type === "files") return completions;
    const whole = completions.candidates.map(({ value, description }) => ({
      value: `--${inlineFlag}=${value}`,
      description,
    }));
    return { type: "candidates", candidates: whole };
  }
  const { positionals, pendingFlag } = readWords(rest, command);
  if (pendingFlag !== undefined) return valuesOfFlag(pendingFlag, command.flags[pendingFlag], typed, names);
  if (typed.startsWith("-")) return matching(typed, flagsOf(command, rest));
  const arg = Object.values(command.args)[positionals];
  if (arg === undefined) return matching(typed, flagsOf(command, rest));
  if (arg.options !== undefined) return matching(typed, arg.options.map(plain));
  if (before[0] === "names" && before[1] !== "add" && arg.name === "name")
    return matching(typed, (names.dnsNames ?? []).map(plain));
  return valuesNamed(arg.name, typed, names);
}

/** Returns the command at the start of `words`, and the words that follow it. */
function commandIn(words: readonly string[], commands: Commands) {
  for (let length = words.length; length > 0; length -= 1) {
    const command = commands[words.slice(0, length).join(":")];
    if (command !== undefined) return { command, rest: words.slice(length) };
  }
  return undefined;
}

/** Returns the topics or verbs that can follow these words. */
function nextWords(before: readonly string[], commands: Commands): Candidate[] {
  const summaries = new Map<string, string>();
  for (const [id, { summary = "" }] of Object.entries(commands)) {
    const path = id.split(":");
    const word = path[before.length];
    if (word === undefined || before.some((given, index) => path[index] !== given)) continue;
    summaries.set(word, path.length === before.length + 1 ? summary : "");
  }
  return [...summaries].sort().map(([value, description]) => ({ value, description }));
}

/** Counts the arguments, and finds the flag whose value is being typed. */
function readWords(
  words: readonly string[],
  command: KnownCommand,
): { positionals: number; pendingFlag: string | undefined } {
  let positionals = 0;
  let pendingFlag: string | undefined;
  for (const word of words) {
    if (pendingFlag !== undefined) pendingFlag = undefined;
    else if (!word.startsWith("-")) positionals += 1;
    else if (!word.includes("=")) {
      const name = nameOfFlag(word, command);
      if (name !== undefined && command.flags[name]?.type === "option") pendingFlag = name;
    }
  }
  return { positionals, pendingFlag };
}

function nameOfFlag(word: string, command: KnownCommand): string | undefined {
  if (word.startsWith("--")) return word.slice(2);
  return Object.entries(command.flags).find(([, { char }]) => char !== undefined && word === `-${char}`)?.[0];
}

/** Returns the flags that are not on the command line yet. */
function flagsOf(command: KnownCommand, given: readonly string[]): Candidate[] {
  return Object.entries(command.flags)
    .flatMap(([name, flag]) => {
      const names = flag.type === "boolean" && flag.allowNo === true ? [name, `no-${name}`] : [name];
      return names.map((one) => ({ value: `--${one}`, description: flag.summary ?? "" }));
    })
    .filter(({ value }) => !given.some((word) => word === value || word.startsWith(`${value}=`)));
}

function valuesOfFlag(
  name: string,
  flag: Command.Flag.Cached | undefined,
  typed: string,
  names: KnownNames,
): Completions {
  if (flag?.type !== "option") return { type: "candidates", candidates: [] };
  if (flag.options !== undefined) return matching(typed, flag.options.map(plain));
  if (flag.helpValue === "FILE") return { type: "files" };
  return valuesNamed(name, typed, names);
}

/** Completes the value of the argument or flag with this name. */
function valuesNamed(name: string, typed: string, names: KnownNames): Completions {
  switch (name) {
    case "peer":
    case "source-peer":
    case "target-peer":
      return matching(typed, namesAndIds(typed, names.peers));
    case "service":
      return matching(typed, namesAndIds(typed, names.services));
    case "cluster":
      return matching(typed, namesAndIds(typed, names.clusters));
    case "file":
    case "license":
      return { type: "files" };
    case "key":
      return matching(typed, ["output_format", "timeout", "cache_ttl", "color", "name", "default_peer"].map(plain));
    default:
      return { type: "candidates", candidates: [] };
  }
}

/** Returns the names. Adds the ids once the user has typed at least one character. */
function namesAndIds(typed: string, all: readonly Named[]): Candidate[] {
  const byName = all.filter(({ name }) => name !== "").map(({ id, name }) => ({ value: name, description: id }));
  const byId = all.map(({ id, name }) => ({ value: id, description: name }));
  return typed === "" ? byName : [...byName, ...byId];
}

function matching(typed: string, candidates: readonly Candidate[]): Completions {
  return { type: "candidates", candidates: candidates.filter(({ value }) => value.startsWith(typed)) };
}

function plain(value: string): Candidate {
  return { value, description: "" };
}
