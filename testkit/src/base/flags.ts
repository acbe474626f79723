/** Reads the flags of a benchmark or a search. An invalid flag terminates the program with exit code 2. */
import { type ParseArgsConfig, parseArgs } from "node:util";

export function refuse(problem: string): never {
  process.stderr.write(`${problem}\n`);
  process.exit(2);
}

/** Like `parseArgs`, but answers wrong arguments with the list of the flags. */
export function parseFlags<C extends ParseArgsConfig>(config: C): ReturnType<typeof parseArgs<C>> {
  try {
    return parseArgs(config);
  } catch (error) {
    const flags = Object.entries(config.options ?? {}).map(([name, { type }]) =>
      type === "string" ? `--${name} VALUE` : `--${name}`,
    );
    return refuse(`${(error as Error).message}\nValid flags: ${flags.join(", ")}.`);
  }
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
