/** Validates a benchmark's flags. An invalid flag terminates the program with exit code 2. */

export function refuse(problem: string): never {
  process.stderr.write(`${problem}\n`);
  process.exit(2);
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
