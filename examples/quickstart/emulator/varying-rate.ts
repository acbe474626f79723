import { createHash } from "node:crypto";
import { OPPORTUNITY_BYTES, type Trace } from "./trace.ts";

/**
 * Generates a trace that resembles LTE in a moving vehicle. The rate drifts between levels that span more than an
 * order of magnitude, and fluctuates around them. Delivery opportunities form a Poisson process at that rate, as in
 * the model of Sprout (Winstein, Sivaraman and Balakrishnan, NSDI 2013).
 */

export interface VaryingRate {
  readonly seed: number;
  /** Adds an outage of two to four seconds to each cycle. It affects both directions. */
  readonly hasOutages: boolean;
}

const STEP_MS = 100;
/** A cycle visits each level once, in random order, so even a short trial sees all levels, whatever its seed. */
const LEVELS = [1, 1.5, 3, 5, 7, 9, 12, 16];
const STEPS_PER_LEVEL = 25;
const STEPS_PER_CYCLE = LEVELS.length * STEPS_PER_LEVEL;
const CYCLES = 3;
/** The rate of a step differs from its level by up to this share. */
const FLUCTUATION = 0.5;
/** In steps of a cycle. */
const OUTAGE = { earliestStart: 50, latestStart: 140, shortest: 20, longest: 40 } as const;

/**
 * Returns a one-minute trace for one direction. The same arguments give the same trace.
 * @param meanMbit the mean rate, not counting outages.
 * @param direction any name. Different names get different rates.
 */
export function varyingTrace({ seed, hasOutages }: VaryingRate, meanMbit: number, direction: string): Trace {
  const random = seededRandom(`${seed} ${direction}`);
  const weights = stepWeights(random);
  const meanWeight = weights.reduce((sum, weight) => sum + weight) / weights.length;
  const meanPerMs = (meanMbit * 1000) / 8 / OPPORTUNITY_BYTES;
  const isInOutage = hasOutages ? outages(seededRandom(`${seed} outages`)) : () => false;
  const times: number[] = [];
  for (const [step, weight] of weights.entries()) {
    const nextGapMs = () => -Math.log(1 - random()) / ((meanPerMs * weight) / meanWeight);
    for (let offsetMs = nextGapMs(); offsetMs < STEP_MS; offsetMs += nextGapMs())
      if (!isInOutage(step)) times.push(step * STEP_MS + Math.floor(offsetMs));
  }
  // The last time is the trace's period.
  times.push(weights.length * STEP_MS);
  return times;
}

/** Returns the relative rate of each step. Between two levels, the rate changes geometrically. */
function stepWeights(random: () => number): number[] {
  const levels = Array.from({ length: CYCLES }, () => shuffled(LEVELS, random)).flat();
  return levels.flatMap((level, index) => {
    const next = levels[(index + 1) % levels.length] ?? level;
    return Array.from({ length: STEPS_PER_LEVEL }, (_, step) => {
      // The rate stays at a level for the first half of its time.
      const progress = Math.max(0, (2 * step) / STEPS_PER_LEVEL - 1);
      return level * (next / level) ** progress * (1 + FLUCTUATION * (2 * random() - 1));
    });
  });
}

/** Returns a function that tells whether a step lies in an outage. */
function outages(random: () => number): (step: number) => boolean {
  const between = (least: number, most: number) => least + Math.round(random() * (most - least));
  const spans = Array.from({ length: CYCLES }, (_, cycle) => {
    const start = cycle * STEPS_PER_CYCLE + between(OUTAGE.earliestStart, OUTAGE.latestStart);
    return { start, end: start + between(OUTAGE.shortest, OUTAGE.longest) };
  });
  return (step) => spans.some(({ start, end }) => start <= step && step < end);
}

function shuffled(values: readonly number[], random: () => number): number[] {
  const ranked = values.map((value) => ({ value, rank: random() }));
  return ranked.sort((a, b) => a.rank - b.rank).map(({ value }) => value);
}

/**
 * Returns a Park-Miller generator of numbers in [0, 1). The seed is hashed, so similar seeds give unrelated numbers.
 */
function seededRandom(seed: string): () => number {
  const modulus = 2 ** 31 - 1;
  let state = 1 + (createHash("sha256").update(seed).digest().readUInt32BE() % (modulus - 1));
  return () => {
    state = (state * 48_271) % modulus;
    return state / modulus;
  };
}
