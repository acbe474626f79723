/** Each command that Arctic shows must pass the CLI's own parsers. These tests do not run the commands. */

import { messageOf } from "@arctic/core/internal/base";
import type { Command } from "@oclif/core/command";
import { parse } from "@oclif/core/parser";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { ruleFieldsFrom } from "../../src/access/flags.ts";
import { deviceFieldsFrom } from "../../src/devices/flags.ts";
import { targetFrom } from "../../src/diagnosis/trace.ts";
import { routeFrom } from "../../src/flags/route-flags.ts";
import { scopesFrom } from "../../src/flags/scopes-flag.ts";
import { expiryFrom } from "../../src/license/license-file.ts";
import { loadConfig } from "../../src/run.ts";
import { INSERTED, textsWithCommands } from "../support/advice.ts";

const config = await loadConfig();

/** Words that follow `arctic` in prose, in shell scripts, or in labels of hashes. */
const NOT_COMMANDS = /^(command|and|wrote|does|completion|candidates|inner|service|vxlan|--.*|-f|[^a-z].*)$/;

/** Words such as `CIDR` or `HOST:PORT`, for which the reader or the program inserts a value. */
const isPlaceholder = (word: string): boolean => word.includes(INSERTED) || /^[A-Z][A-Z0-9_:,/]*$/.test(word);

// Freeze the date so that the dates in the examples do not expire.
beforeAll(() => void vi.useFakeTimers({ toFake: ["Date"], now: Date.parse("2026-06-03T12:00:00Z") }));
afterAll(() => void vi.useRealTimers());

test("every example of --help parses", async () => {
  const examples = config.commands.flatMap(({ examples = [] }) => [examples].flat().map(String));
  expect(examples.length).toBeGreaterThan(100);
  const problems = await Promise.all([...new Set(examples)].map((line) => problemsOfExample(line)));
  expect(problems.flat()).toEqual([]);
});

test("every command in a message, a remedy, the dashboard or an alert parses", async () => {
  const texts = textsWithCommands();
  for (const area of ["core/", "controlplane/src/problems/", "cli/", "dashboard/", "alerts.yaml"])
    expect(
      texts.some(({ place }) => place.includes(area)),
      area,
    ).toBe(true);
  const problems: string[] = [];
  for (const { place, text } of texts)
    for (const problem of await problemsInProse(text)) problems.push(`${place}: ${problem}`);
  expect([...new Set(problems)]).toEqual([]);
});

test.each([
  "See arctic stats.",
  "See arctic peers show NAME.",
  "It is down: arctic peers get says why.",
  "Run arctic devices add NAME.",
  "Change it with arctic devices update --gateway.",
  "Try arctic history --since 2026-02-30.",
  "Allow it: arctic access allow --from A --to B --ports 443",
  "See arctic access check DEVICE 10.1.0.5 53.",
  "Renew it: arctic devices update NAME --expires 1y",
])("the search finds the fault in %j", async (text) => {
  expect(await problemsInProse(text)).toHaveLength(1);
});

async function problemsOfExample(line: string): Promise<string[]> {
  const [, typed = ""] = /\barctic ([^<>|)]*)/.exec(line) ?? [];
  const words = (typed.match(/'[^']*'|"[^"]*"|\S+/g) ?? []).map((word) => word.replace(/^(['"])(.*)\1$/, "$2"));
  const found = await commandAt(words);
  const problem = found === undefined ? "no such command" : await problemOf(found.command, found.rest, true);
  return problem === undefined ? [] : [`${line}: ${problem}`];
}

/**
 * A command must be complete if it follows a colon or "run", or has a value. Otherwise the text only mentions the
 * command.
 */
async function problemsInProse(text: string): Promise<string[]> {
  const problems: string[] = [];
  for (const match of text.matchAll(/(?<![\w@/.-])arctic (?=(.*))/g)) {
    const clause =
      (match[1] ?? "").replace(/(['"])VALUE\1/g, INSERTED).split(/[.,;:?](?:\s|$)|["'`)]| [(<>|]| {2}/)[0] ?? "";
    const words = clause.trim().split(" ");
    const found = await commandAt(words);
    if (found === undefined) {
      const isTopic = config.topics.some(({ name }) => name === words[0]) && isPlaceholder(words[1] ?? INSERTED);
      if (!isTopic && !NOT_COMMANDS.test(words[0] ?? "")) problems.push(`arctic ${clause}: no such command`);
      continue;
    }
    const { argv, hasValue, mentioned } = argumentsIn(found.command, found.rest);
    const isOrder = /(:|\b[Rr]un|\bthen)\s+["']?$/.test(text.slice(0, match.index));
    // If the command takes no arguments, the inserted text may contain flags.
    const mayInsertFlags = Object.keys(found.command.args).length === 0 && argv[0] === INSERTED;
    const isComplete = (isOrder || hasValue) && !mentioned && !mayInsertFlags;
    const problem = await problemOf(found.command, mayInsertFlags ? argv.slice(1) : argv, isComplete);
    if (problem !== undefined) problems.push(`arctic ${clause}: ${problem}`);
  }
  return problems;
}

async function commandAt(words: readonly string[]): Promise<{ command: Command.Class; rest: string[] } | undefined> {
  for (const length of [2, 1]) {
    const found = config.findCommand(words.slice(0, length).join(":"));
    if (found !== undefined) return { command: await found.load(), rest: words.slice(length) };
  }
  return undefined;
}

function flagsOf(command: Command.Class): Command.Class["flags"] {
  return { ...command.baseFlags, ...command.flags };
}

/**
 * Takes words up to the point where the prose resumes. `mentioned` is true if the last word is a flag that lacks its
 * value.
 */
function argumentsIn(command: Command.Class, words: readonly string[]) {
  const argv: string[] = [];
  let hasValue = false;
  let missingArguments = Object.values(command.args).filter(({ required }) => required).length;
  for (let at = 0; at < words.length; at += 1) {
    const word = words[at] ?? "";
    const next = words[at + 1];
    if (/^--?[a-z]/.test(word)) {
      const flag = Object.entries(flagsOf(command)).find(([name, { char }]) =>
        [`--${name}`, `-${char}`].includes(word),
      );
      if (flag?.[1].type !== "option") argv.push(word);
      else if (next === undefined) return { argv, hasValue, mentioned: true };
      else {
        argv.push(word, next);
        hasValue = true;
        at += 1;
      }
      continue;
    }
    const isProse = /^[a-z]+$/.test(word) && !(missingArguments > 0 && (next === undefined || next.startsWith("-")));
    if (isProse) break;
    argv.push(word);
    hasValue = true;
    missingArguments -= 1;
  }
  return { argv, hasValue, mentioned: false };
}

async function problemOf(command: Command.Class, argv: string[], isComplete: boolean): Promise<string | undefined> {
  if (argv.includes("--help")) return undefined;
  const relaxed = <T extends object>(parsers: T): T => {
    const entries = Object.entries(parsers).map(([name, parser]) => [
      name,
      {
        ...parser,
        ...(isComplete ? {} : { required: false, dependsOn: undefined, exactlyOne: undefined }),
        parse: (text: unknown, ...rest: unknown[]) =>
          typeof text === "string" && isPlaceholder(text) ? text : parser.parse(text, ...rest),
      },
    ]);
    return Object.fromEntries(entries);
  };
  try {
    const parsed = await parse(argv, {
      flags: relaxed(flagsOf(command)),
      args: relaxed(command.args),
      strict: command.strict,
    });
    readCombinedValues(command.id, literalsOf(parsed.flags), literalsOf(parsed.args));
    return undefined;
  } catch (error) {
    return messageOf(error).replace(/\s+/g, " ");
  }
}

// biome-ignore lint/suspicious/noExplicitAny: the types depend on the command.
type Values = any;

function literalsOf(values: object): Values {
  return Object.fromEntries(Object.entries(values).filter(([, value]) => !isPlaceholder(String(value))));
}

/** Calls the parsers that combine several flags, which commands apply after oclif has parsed the command line. */
function readCombinedValues(id: string, flags: Values, args: Values): void {
  if (id.startsWith("access:") && id !== "access:matrix") ruleFieldsFrom(flags);
  if (id.startsWith("devices:")) deviceFieldsFrom({ ...flags, peer: undefined }, []);
  if (id.startsWith("credentials:") && flags.scopes !== undefined) scopesFrom(flags);
  if (id.startsWith("license:") && flags.expires !== undefined) expiryFrom(flags.expires, Date.now());
  if (id === "trace" && args.address !== undefined) targetFrom(args, flags.protocol);
  if (flags["dest-cidr"] !== undefined)
    routeFrom({ priority: 0, source_cidr: flags["source-cidr"], dest_cidr: flags["dest-cidr"] });
}
