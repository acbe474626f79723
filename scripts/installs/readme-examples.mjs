import { readFileSync } from "node:fs";

/**
 * Returns the TypeScript programs of a README that are followed by their output, as a block of `text`.
 * `title` is the heading above the program.
 */
export function examplesIn(path) {
  const readme = readFileSync(path, "utf8");
  return [...readme.matchAll(/^```ts\n((?:(?!```).)*)```\n\n```text\n(.*?)```/gms)].map((match) => ({
    title: [...readme.slice(0, match.index).matchAll(/^#+ (.*)/gm)].at(-1)?.[1] ?? "",
    program: match[1],
    output: match[2],
  }));
}
