import { loadOf } from "./load.ts";
import { isPlain, type Trial, testbedName } from "./trials.ts";
import { demandOf, hasRandomLoss } from "./works.ts";

/** Packs trials into batches that do not saturate the machine. */

/** Trials that start and end together. */
export interface Batch {
  readonly trials: readonly Trial[];
  /** The measured duration, after the warm-up. */
  readonly seconds: number;
}

/** Batches whose testbeds are open at the same time. */
export type Stage = readonly Batch[];

export interface Limits {
  /** The estimated load of a batch, in CPUs. */
  readonly processors: number;
  /** A trial is measured for `seconds`, or for `longSeconds` if it is light and has few samples. */
  readonly seconds: number;
  readonly longSeconds: number;
}

/** The most kinds of data plane in one stage. Even idle data planes load the machine. */
const MOST_KINDS = 6;
const MOST_TRIALS = 12;
/** A trial runs alone if it takes more than this share of a batch's load. */
const HEAVY_SHARE = 0.75;
const FEW_SAMPLES = 30;

/** Each stage takes the trials of as many paths as fit. */
export function stagesOf(trials: readonly Trial[], limits: Limits): Stage[] {
  const kindsOf = (some: readonly Trial[]) => new Set(some.filter(({ way }) => !isPlain(way)).map(testbedName)).size;
  const groups: Trial[][] = [];
  for (const ofLine of Map.groupBy(trials, ({ line }) => line).values()) {
    const last = groups.at(-1);
    if (last !== undefined && kindsOf([...last, ...ofLine]) <= MOST_KINDS) last.push(...ofLine);
    else groups.push(ofLine);
  }
  return groups.map((group) => batchesOf(group, limits));
}

/** Packs first-fit decreasing: long trials first, then heavy trials. */
function batchesOf(trials: readonly Trial[], limits: Limits): Batch[] {
  const secondsOf = (trial: Trial) => (isLong(trial, limits) ? limits.longSeconds : limits.seconds);
  const isHeavy = (trial: Trial) => loadOf([trial]) > limits.processors * HEAVY_SHARE;
  const goTogether = (some: readonly Trial[]) =>
    some.length <= MOST_TRIALS && !some.some(isHeavy) && loadOf(some) <= limits.processors;
  const leastBatches = Math.ceil(loadOf(trials.filter((trial) => !isHeavy(trial))) / limits.processors) || 1;
  const batches: { trials: Trial[]; seconds: number }[] = [];
  for (const trial of trials.toSorted((a, b) => secondsOf(b) - secondsOf(a) || loadOf([b]) - loadOf([a]))) {
    const alike = (among: readonly Trial[]) => among.filter((one) => testbedName(one) === testbedName(trial)).length;
    // Spreading a path's trials over the batches lets them use the same data planes in turn.
    const mostAlike = isPlain(trial.way) ? MOST_TRIALS : Math.ceil(alike(trials) / leastBatches);
    const batch = batches.find(({ trials: others }) => alike(others) < mostAlike && goTogether([...others, trial]));
    if (batch === undefined) batches.push({ trials: [trial], seconds: secondsOf(trial) });
    else batch.trials.push(trial);
  }
  return batches;
}

/** A call loses few packets, so measuring its loss takes many samples. */
function isLong(trial: Trial, { processors, seconds }: Limits): boolean {
  const { work, line } = trial;
  const hasFew = work === "call" ? hasRandomLoss(line) : demandOf(work, line).samplesPerS * seconds < FEW_SAMPLES;
  return hasFew && loadOf([trial]) < processors / 4;
}

/** The time needed to start and stop the programs of a batch, and to open and close a testbed. */
const OVERHEAD_S = { batch: 2, plain: 1, arctic: 3 };

/** Estimates how long the stages take, in seconds. */
export function durationOf(stages: readonly Stage[], warmUpS: number): number {
  const testbeds = stages.flatMap((stage) => [...testbedsOf(stage).values()].flat());
  return [
    ...testbeds.map(({ way }) => OVERHEAD_S[isPlain(way) ? "plain" : "arctic"]),
    ...stages.flat().map(({ seconds }) => warmUpS + seconds + OVERHEAD_S.batch),
  ].reduce((sum, seconds) => sum + seconds, 0);
}

/** Returns, for each testbed name, the largest number of trials that need such a testbed at the same time. */
export function testbedsOf(stage: Stage): Map<string, Trial[]> {
  const trialsByTestbed = new Map<string, Trial[]>();
  for (const batch of stage)
    for (const [name, trials] of Map.groupBy(batch.trials, testbedName))
      if (trials.length > (trialsByTestbed.get(name)?.length ?? 0)) trialsByTestbed.set(name, trials);
  return trialsByTestbed;
}
