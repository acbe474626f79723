import { parseFlags, refuse } from "@arctic/testkit/base/flags.ts";
import { runJobs } from "@arctic/testkit/base/worker-pool.ts";
import { FUZZ } from "@arctic/testkit/commands/searches.ts";
import { type BatchResult, RUNS_PER_BATCH, runBatch } from "./run.ts";

interface Answer {
  readonly seed: number;
  readonly result: BatchResult;
  /** Heap usage after garbage collection, in bytes. */
  readonly heap: number;
}

if (process.send !== undefined) serve();
else process.exitCode = await main();

/** A worker process: runs the batches that the parent requests. */
function serve(): void {
  process.on("message", (seed: number) => {
    const result = runBatch(seed);
    globalThis.gc?.();
    process.send?.({ seed, result, heap: process.memoryUsage().heapUsed } satisfies Answer);
  });
  process.on("disconnect", () => process.exit());
}

async function main(): Promise<number> {
  const { batches, seed } = readFlags();
  const total = { runs: 0, failed: 0, slowestMs: 0, firstHeap: 0, lastHeap: 0 };
  const onAnswer = ({ seed: of, result, heap }: Answer) => {
    total.runs += result.runs;
    total.slowestMs = Math.max(total.slowestMs, result.slowestMs);
    total.firstHeap ||= heap;
    total.lastHeap = heap;
    total.failed += result.failures.length;
    for (const failure of result.failures)
      process.stdout.write(`FAILED npm run fuzz -- --runs ${RUNS_PER_BATCH} --seed ${of}   # ${failure}\n`);
    if (process.stderr.isTTY) process.stderr.write(`\r${total.runs} runs, ${total.failed} failed`);
  };
  const seeds = Array.from({ length: batches }, (_, index) => seed + index);
  await runJobs(new URL(import.meta.url), seeds, onAnswer);
  if (process.stderr.isTTY) process.stderr.write("\n");
  const megabytes = (bytes: number) => `${Math.round(bytes / 1e6)} MB`;
  process.stdout.write(
    `${total.runs.toLocaleString("en-US")} runs, ${total.failed} failed; slowest input ${Math.round(total.slowestMs)} ms; heap ${megabytes(total.firstHeap)} at first, ${megabytes(total.lastHeap)} at last\n`,
  );
  return total.failed === 0 ? 0 : 1;
}

function readFlags(): { readonly batches: number; readonly seed: number } {
  const { values } = parseFlags(FUZZ);
  const runs = Number(values.runs);
  const seed = Number(values.seed);
  if (![runs, seed].every((one) => Number.isSafeInteger(one) && one >= 1))
    refuse("--runs and --seed take whole numbers from 1");
  return { batches: Math.ceil(runs / RUNS_PER_BATCH), seed };
}
