/**
 * Reads the command line of a script, a benchmark or a search. `--help` terminates the program with exit code 0, and an invalid
 * argument with exit code 2. This file imports no package, because the scripts use it before their set-up.
 */
import { type ParseArgsConfig, type ParseArgsOptionDescriptor, parseArgs } from "node:util";

interface Flag extends ParseArgsOptionDescriptor {
  readonly about?: string;
  readonly choices?: readonly string[];
}

export interface CommandLine extends ParseArgsConfig {
  readonly usage: string;
  readonly about?: string;
  /** A flag whose default is a number takes only numbers. */
  readonly options?: Readonly<Record<string, Flag>>;
}

export function refuse(problem: string): never {
  process.stderr.write(`${problem}\n`);
  process.exit(2);
}

export function parseFlags<const C extends CommandLine>(
  commandLine: C,
  args: readonly string[] = process.argv.slice(2),
): ReturnType<typeof parseArgs<C>> {
  if (args.includes("--help") || args.includes("-h")) {
    process.stdout.write(helpOf(commandLine));
    process.exit(0);
  }
  try {
    const parsed = parseArgs<C>({ ...commandLine, args });
    for (const [name, given] of Object.entries(parsed.values)) checkValues(name, given, commandLine.options?.[name]);
    return parsed;
  } catch (error) {
    return refuse(`${(error as Error).message}\n\n${helpOf(commandLine)}`);
  }
}

function checkValues(name: string, given: unknown, flag: Flag | undefined): void {
  const texts = [given].flat().filter((text) => typeof text === "string");
  if (flag?.choices !== undefined) choiceFlag(name, texts, flag.choices);
  const [usual] = [flag?.default].flat();
  if (typeof usual === "string" && /^\d+$/.test(usual)) for (const text of texts) numberFlag(name, text, 0);
}

export function helpOf({ usage, about, options = {} }: CommandLine): string {
  const rows = Object.entries(options).map(([name, flag]) => {
    const value = flag.type === "string" ? ` ${flag.choices?.join("|") ?? "VALUE"}${flag.multiple ? "…" : ""}` : "";
    const usual = flag.type === "string" ? [flag.default ?? []].flat().join(", ") : "";
    const text = [flag.about, usual && `(${usual})`].filter(Boolean).join(" ");
    return { head: `--${flag.default === true ? "no-" : ""}${name}${value}`, text };
  });
  const width = Math.max(0, ...rows.map(({ head }) => head.length));
  const flags = rows.map(({ head, text }) => `  ${head.padEnd(width)}  ${text}`.trimEnd()).join("\n");
  return `${[`Usage: ${usage}`, about, flags].filter(Boolean).join("\n\n")}\n`;
}

export function numberFlag(flag: string, text: string, least: number): number {
  if (text.trim() === "" || !Number.isFinite(Number(text)) || Number(text) < least)
    refuse(`--${flag}: "${text}" is not a number of at least ${least}.`);
  return Number(text);
}

/** The chosen names in the order of `known`, or all if the flag is absent. */
export function choiceFlag<N extends string>(flag: string, chosen: string[] | undefined, known: readonly N[]): N[] {
  const unknown = chosen?.find((name) => !known.includes(name as N));
  if (unknown !== undefined) refuse(`--${flag}: unknown value "${unknown}". Valid values: ${known.join(", ")}.`);
  return known.filter((name) => chosen?.includes(name) ?? true);
}
