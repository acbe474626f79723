/** Flags and arguments that are parsed by the same readers as files and API requests. */

import { choiceReader, integerReader, type Reader } from "@arctic/core/readers";
import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { valueFrom } from "../host/failure.ts";

/** Defines a flag type, like `Flags.string`, that is parsed by `reader`. */
export function flagReadBy<T extends string | number>(reader: Reader<T>) {
  return Flags.custom<T>({
    // The cast is needed because oclif's types cannot tell that T is not an array.
    parse: async (text: string, _context: unknown, { name }: { name: string }) =>
      valueFrom(`--${name}`, text, reader) as never,
  });
}

/** Defines an argument type, like `Args.string`. Error messages begin with `name`, such as "the network". */
export function argReadBy(name: string, reader: Reader<string>) {
  return Args.custom<string>({ parse: async (text) => valueFrom(name, text, reader) });
}

export const integerFlag = Flags.custom<number, { min: number; max?: number }>({
  parse: async (text, _context, { name, min, max }) => valueFrom(`--${name}`, text, integerReader(min, max)),
});

/**
 * Normalizes the values of flags that have `options`, such as `-o JSON`. oclif validates these values before it calls a
 * flag's parser.
 */
export function withPlainChoices(argv: readonly string[], flags: Readonly<Record<string, ChoiceFlag>>): string[] {
  return argv.map((word, at) => {
    const [, flag = argv[at - 1], value = word] = /^(--[\w-]+)=(.*)$/.exec(word) ?? [];
    const found = Object.entries(flags).find(([name, { char }]) => flag === `--${name}` || flag === `-${char}`);
    const read = choiceReader(found?.[1].options ?? [])(value);
    return read.ok ? word.slice(0, -value.length) + read.value : word;
  });
}

interface ChoiceFlag {
  readonly char?: string | undefined;
  readonly options?: readonly string[] | undefined;
}
