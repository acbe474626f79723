import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { runJobs } from "@arctic/testkit/base/worker-pool.ts";
import { FAULTS, type Fault } from "./history.ts";
import type { Answer, Job } from "./worker.ts";

const HELP = `Usage: npm run simulate:team -- [--seeds N] [--from SEED] [--faults LIST] [--checkout FOLDER] [--verbose]

Runs the real @arctic/team in virtual time with seeded faults, and compares the end with a model of the acknowledged writes.
A failure prints one line that replays it. Without flags: 100 seeds.

  --faults    some of ${FAULTS.join(",")}
  --checkout  tests another checkout of this repository, after npm install there
  --verbose   prints every step
`;

process.exitCode = await main();

async function main(): Promise<number> {
  const flags = flagsFrom(process.argv.slice(2));
  const from = Number(flags?.from);
  const seeds = Number(flags?.seeds);
  const faults = flags?.faults.split(",") as Fault[];
  const isValid = Number.isInteger(from) && Number.isInteger(seeds) && seeds > 0;
  if (flags === undefined || flags.help || !isValid || faults.some((fault) => !FAULTS.includes(fault))) {
    process.stdout.write(HELP);
    return flags?.help ? 0 : 2;
  }
  const checkout = resolve(flags.checkout ?? fileURLToPath(new URL("../../..", import.meta.url)));
  const jobs = Array.from({ length: seeds }, (_, index): Job => ({ seed: from + index, faults, checkout }));
  const same = `--faults ${flags.faults}${flags.checkout === undefined ? "" : ` --checkout ${checkout}`}`;
  const [struck, violated]: [string[], string[]] = [[], []];
  let failed = 0;
  await runJobs<Answer>(new URL("worker.ts", import.meta.url), jobs, ({ seed, violations, faults, trace }) => {
    struck.push(...faults);
    violated.push(...new Set(violations.map((violation) => violation.split(":")[0] ?? "")));
    if (flags.verbose) process.stdout.write(`${[`seed ${seed}`, ...trace, ...violations].join("\n")}\n`);
    if (violations.length === 0) return;
    failed += 1;
    process.stdout.write(
      `FAILED npm run simulate:team -- --from ${seed} --seeds 1 ${same} --verbose   # ${violations[0]}\n`,
    );
  });
  process.stdout.write(`${seeds} histories, ${failed} failed (${tally(violated)}); faults: ${tally(struck)}\n`);
  return failed === 0 ? 0 : 1;
}

/** Returns `undefined` if a flag is unknown or lacks its value. */
function flagsFrom(args: string[]) {
  try {
    return parseArgs({
      args,
      options: {
        seeds: { type: "string", default: "100" },
        from: { type: "string", default: "1" },
        faults: { type: "string", default: FAULTS.join(",") },
        checkout: { type: "string" },
        verbose: { type: "boolean", default: false },
        help: { type: "boolean", default: false },
      },
    }).values;
  } catch {
    return undefined;
  }
}

function tally(names: readonly string[]): string {
  const groups = [...Map.groupBy(names.toSorted(), (name) => name)];
  return groups.map(([name, all]) => `${name} ${all.length}`).join(", ") || "none";
}
