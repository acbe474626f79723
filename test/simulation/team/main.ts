import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { choiceFlag, parseFlags, refuse } from "@arctic/testkit/base/flags.ts";
import { runJobs } from "@arctic/testkit/base/worker-pool.ts";
import { SIMULATE_TEAM } from "@arctic/testkit/commands/searches.ts";
import { FAULTS } from "./history.ts";
import type { Answer, Job } from "./worker.ts";

process.exitCode = await main();

async function main(): Promise<number> {
  const flags = parseFlags(SIMULATE_TEAM).values;
  const from = Number(flags.from);
  const seeds = Number(flags.seeds);
  const faults = choiceFlag("faults", flags.faults?.split(","), FAULTS);
  if (!Number.isInteger(from) || !Number.isInteger(seeds) || seeds < 1) refuse("--from and --seeds take whole numbers");
  const checkout = resolve(flags.checkout ?? fileURLToPath(new URL("../../..", import.meta.url)));
  const jobs = Array.from({ length: seeds }, (_, index): Job => ({ seed: from + index, faults, checkout }));
  const same = `--faults ${faults}${flags.checkout === undefined ? "" : ` --checkout ${checkout}`}`;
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

function tally(names: readonly string[]): string {
  const groups = [...Map.groupBy(names.toSorted(), (name) => name)];
  return groups.map(([name, all]) => `${name} ${all.length}`).join(", ") || "none";
}
