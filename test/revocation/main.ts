/** Plays seeded histories through the real commands and agents, and compares each step with the model of `model.ts`. */

import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { parseFlags } from "@arctic/testkit/base/flags.ts";
import { SIMULATE_REVOCATION } from "@arctic/testkit/commands/searches.ts";
import { Cluster } from "./cluster.ts";
import { playHistory } from "./history.ts";

const { values } = parseFlags(SIMULATE_REVOCATION);
const count = positiveInteger("histories");
const firstSeed = positiveInteger("seed");
const cluster = new Cluster();
await withCleanup(() => cluster.remove(), search);

async function search(): Promise<void> {
  const playedKinds: string[] = [];
  const failures: string[] = [];
  await cluster.form();
  for (let seed = firstSeed; seed < firstSeed + count; seed += 1) {
    const { log, kinds, violation } = await playHistory(cluster, seed);
    playedKinds.push(...kinds);
    if (violation !== undefined || values.verbose) print([`seed ${seed}`, ...log].join("\n  "));
    if (violation !== undefined) {
      failures.push(`${kinds.at(-1)}: ${violation.kind}`);
      print(`FAILED: ${violation.message}\nreplay: npm run simulate:revocation -- --seed ${seed} --histories 1\n`);
    }
    if (seed % 50 === 0) print(`up to seed ${seed}: ${failures.length} failed`);
  }
  print(`steps: ${tally(playedKinds).join(", ")}`);
  print([`${count - failures.length} passed, ${failures.length} failed`, ...tally(failures)].join("\n  "));
  process.exitCode = failures.length === 0 ? 0 : 1;
}

function positiveInteger(flag: "histories" | "seed"): number {
  if (/^[1-9]\d*$/.test(values[flag])) return Number(values[flag]);
  process.stderr.write(`--${flag} needs a positive whole number, not "${values[flag]}".\n`);
  process.exit(2);
}

function tally(texts: readonly string[]): string[] {
  return [...Map.groupBy(texts.toSorted(), String)].map(([text, equal]) => `${equal.length} ${text}`);
}

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}
