import { refuse } from "@arctic/testkit/base/flags.ts";
import { withTestbeds } from "../dataplane/testbeds.ts";
import { report, summaryOf } from "../support/report.ts";
import { attempt } from "../support/side-by-side.ts";
import { type Batch, durationOf, type Stage, stagesOf } from "./batches.ts";
import { readFlags } from "./flags.ts";
import { loadOf } from "./load.ts";
import { measure } from "./measure.ts";
import { Results } from "./results.ts";
import { copyTablesOf, copyTargetsOf, prepareCopies } from "./smb.ts";
import { progressOf, tablesOf } from "./tables.ts";
import { nearTheirTarget, verdictsOf } from "./targets.ts";
import { openerOf, TestbedPool } from "./testbeds.ts";
import { type Case, caseName, casesOf, situationsOf, type Trial, trialsOf, worksOf } from "./trials.ts";

/**
 * Measures the response times of shells, remote desktops, files, pages and calls on emulated WAN paths, through Arctic
 * and with plain routing.
 */

const { choice, smb, release, limits, warmUpS, repeats, minutes, isDryRun } = readFlags();
const situations = situationsOf(choice);
const results = new Results();
const verdicts = () => situations.flatMap((situation) => verdictsOf(situation, results));
const say = (text: string) => process.stderr.write(`${text}\n`);

const planned = stagesOf(trialsOf(casesOf(choice)), limits);
if (planned.length === 0 && smb.lines.length === 0) refuse("These flags leave nothing to measure.");
announce("first pass", planned);
if (isDryRun) {
  for (const batch of planned.flat()) say([headingOf(batch), ...batch.trials.map(caseName)].join("\n  "));
  process.exit(0);
}

const copies = await withTestbeds(async (open) => {
  const opener = openerOf(open, release);
  const pool = new TestbedPool(opener);
  const copy = await prepareCopies(opener, smb.lines, smb.ways);
  const copied = await copy();
  await run(pool, planned);
  for (let round = 1; round <= repeats; round += 1) {
    const stages = repeatsWithin(minutes * 60 - process.uptime());
    announce(`repeat ${round}`, stages);
    await run(pool, stages);
  }
  return copied;
});
const targets = [...verdicts().map(({ row }) => row), ...copyTargetsOf(copies)];
say(`${nearTheirTarget(verdicts()).length} results are within two standard errors of their target`);
report(targets, [...tablesOf(situations, results), ...copyTablesOf(copies), ...summaryOf(targets)].join("\n\n"));

function announce(name: string, stages: readonly Stage[]): void {
  const batches = stages.flat();
  const trials = batches.flatMap((batch) => batch.trials).length;
  const duration = (durationOf(stages, warmUpS) / 60).toFixed(1);
  if (trials > 0) say(`${name}: ${trials} trials in ${batches.length} batches, about ${duration} minutes`);
}

function headingOf({ trials, seconds }: Batch): string {
  return `${trials.length} concurrent trials for ${warmUpS} + ${seconds} s, estimated CPU load ${loadOf(trials).toFixed(2)}`;
}

async function run(pool: TestbedPool, stages: readonly Stage[]): Promise<void> {
  const all = stages.flat();
  for (const stage of stages) {
    await pool.prepare(stage);
    for (const batch of stage) {
      say(`batch ${all.indexOf(batch) + 1} of ${all.length}, at ${process.uptime().toFixed(0)} s: ${headingOf(batch)}`);
      await Promise.all(batch.trials.map((trial) => runTrial(pool, trial, batch)));
    }
  }
}

async function runTrial(pool: TestbedPool, trial: Trial, batch: Batch): Promise<void> {
  const testbed = pool.testbedOf(trial, batch);
  const timing = { warmUpS, seconds: batch.seconds };
  const all = testbed && (await attempt(caseName(trial), () => measure(testbed, trial, timing)));
  for (const work of worksOf(trial)) {
    const measured = all?.find((one) => one.work === work);
    results.add({ ...trial, work }, measured ?? "failed");
    if (measured !== undefined) say(progressOf({ ...trial, work }, measured));
  }
}

/** Repeats the trials whose verdicts are close to their target, the closest first, as far as the time allows. */
function repeatsWithin(seconds: number): Stage[] {
  const stagesFor = (cases: readonly Case[]) => stagesOf(trialsOf(cases), limits);
  let chosen: readonly Case[] = [];
  for (const { cases } of nearTheirTarget(verdicts()))
    if (durationOf(stagesFor([...chosen, ...cases]), warmUpS) <= seconds) chosen = [...chosen, ...cases];
  return stagesFor(chosen);
}
