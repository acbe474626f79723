import { SEEDED_SEARCH } from "../commands/searches.ts";
import { parseFlags } from "./flags.ts";

/**
 * Runs a search as a program with the flags `--seed N` and `--count N`, and prints a line for each seed.
 * @param compare returns the differences as human-readable text
 */
export async function runSeededSearch<Drawn extends { readonly text: string }>(
  draw: (seed: number) => Drawn,
  compare: (drawn: Drawn) => Promise<string[]>,
): Promise<void> {
  const { values } = parseFlags(SEEDED_SEARCH);
  const first = Number(values.seed);
  const count = Number(values.count);
  if (!Number.isInteger(first) || !Number.isInteger(count) || first < 0 || count < 1) {
    console.error("--seed and --count must be whole numbers");
    process.exit(2);
  }
  let failed = 0;
  for (let seed = first; seed < first + count; seed += 1) {
    const drawn = draw(seed);
    const differences = await compare(drawn).catch((error: Error) => [error.message]);
    console.log(
      [`${differences.length === 0 ? "✓" : "✗"} --seed ${seed}: ${drawn.text}`, ...differences].join("\n    "),
    );
    if (differences.length > 0) failed += 1;
  }
  console.log(`${count - failed} passed, ${failed} failed`);
  process.exitCode = failed === 0 ? 0 : 1;
}
