import { runJobs } from "@arctic/testkit/base/worker-pool.ts";
import { type Fault, type FaultCounts, noFaults } from "./faults.ts";
import { traceOf } from "./membership/scenario.ts";
import { type Batch, readBatch, scenarioNamed } from "./options.ts";
import type { Answer, Job } from "./worker.ts";

/** Totals of a batch. */
interface Totals {
  done: number;
  failed: number;
  slowestMs: number;
  readonly counts: FaultCounts;
}

const batch = readBatch();
process.exitCode = batch.isVerbose ? printTraces(batch) : await run(batch);

/** Prints each history, with a minimal reproduction if it fails. Returns the exit code. */
function printTraces({ from, seeds, isHostile }: Batch): number {
  let failed = 0;
  for (let seed = from; seed < from + seeds; seed += 1) {
    const trace = traceOf(seed, isHostile);
    process.stdout.write(`seed ${seed}\n${trace.text}\n`);
    if (trace.isFailed) failed += 1;
  }
  return failed === 0 ? 0 : 1;
}

async function run(asked: Batch): Promise<number> {
  const totals: Totals = { done: 0, failed: 0, slowestMs: 0, counts: noFaults() };
  const jobs = Array.from({ length: asked.seeds }, (_, index): Job => ({ ...asked, seed: asked.from + index }));
  await runJobs<Answer>(new URL("worker.ts", import.meta.url), jobs, (answer) => count(asked, totals, answer));
  if (process.stderr.isTTY) process.stderr.write("\n");
  return conclude(asked, totals);
}

function count(asked: Batch, totals: Totals, answer: Answer): void {
  totals.done += 1;
  const violation = violationIn(answer);
  if (violation !== undefined) {
    totals.failed += 1;
    process.stdout.write(`FAILED ${replayOf(asked, answer.seed)}   # ${violation}\n`);
  }
  if ("result" in answer) {
    for (const fault of Object.keys(totals.counts) as Fault[]) totals.counts[fault] += answer.result.counts[fault];
    totals.slowestMs = Math.max(totals.slowestMs, answer.result.convergedAfterMs ?? 0);
  }
  if (process.stderr.isTTY) process.stderr.write(`\r${totals.done} of ${asked.seeds} seeds, ${totals.failed} failed`);
}

function violationIn(answer: Answer): string | undefined {
  if ("error" in answer) return answer.error;
  const { violations, convergedAfterMs } = answer.result;
  return violations[0] ?? (convergedAfterMs === undefined ? "the peers did not converge" : undefined);
}

function replayOf({ scenario, peers, isHostile }: Batch, seed: number): string {
  if (scenario === "membership")
    return `npm run simulate -- --scenario membership --seed ${seed}${isHostile ? " --hostile" : ""} --verbose`;
  return `npm run simulate -- --scenario ${scenario} --peers ${peers} --from ${seed} --seeds 1`;
}

/**
 * Prints the totals and returns the exit code. In a batch of 10 seeds or more, every fault that the scenario lists
 * must have occurred.
 */
function conclude(asked: Batch, totals: Totals): number {
  const listed = scenarioNamed(asked.scenario)?.mustHit ?? [];
  const missed = asked.seeds < 10 ? [] : listed.filter((fault) => totals.counts[fault] === 0);
  for (const fault of missed)
    process.stdout.write(`FAILED the fault ${fault}, which the scenario lists, never occurred\n`);
  if (asked.scenario === "membership") {
    const kind = asked.isHostile ? "hostile" : "honest";
    process.stdout.write(`membership: ${totals.done} ${kind} histories, ${totals.failed} disagreements\n`);
    return totals.failed === 0 ? 0 : 1;
  }
  const faults = Object.entries(totals.counts).flatMap(([fault, times]) => (times === 0 ? [] : [`${fault} ${times}`]));
  process.stdout.write(
    `${asked.scenario}: ${totals.done} seeds of ${asked.peers} peers, ${totals.failed} failed; slowest convergence ${(totals.slowestMs / 1000).toFixed(1)} s; faults: ${faults.join(", ") || "none"}\n`,
  );
  return totals.failed + missed.length === 0 ? 0 : 1;
}
