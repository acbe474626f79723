import type { Measured } from "./measure.ts";
import { type Case, caseName } from "./trials.ts";

/** Pools the samples of a case's trials. */

/** A figure and its standard error. Both are NaN without samples. */
export interface Estimate {
  readonly value: number;
  readonly error: number;
}

export interface Figures {
  /** Requests, pages, or a call's packets. */
  readonly samples: number;
  readonly meanMs: Estimate;
  readonly p90Ms: Estimate;
  readonly lostPercent: Estimate;
  readonly downloadMbit: Estimate;
  readonly downMbit: number;
  readonly upMbit: number;
}

export class Results {
  readonly #trialsByCase = new Map<string, (Measured | "failed")[]>();

  add(one: Case, measured: Measured | "failed"): void {
    this.#trialsByCase.set(caseName(one), [...(this.#trialsByCase.get(caseName(one)) ?? []), measured]);
  }

  /** Undefined if the case did not run. If one of its trials has failed, it has no samples. */
  of(one: Case): Figures | undefined {
    const trials = this.#trialsByCase.get(caseName(one));
    return trials && figuresOf(trials.every((trial) => trial !== "failed") ? trials : []);
  }
}

/** One stall delays many requests, so samples that are closer together than this are not independent. */
const INDEPENDENT_PER_S = 10;
/** The assumed error of a download's rate in one trial. */
const DOWNLOAD_ERROR = 0.03;

export function figuresOf(trials: readonly Measured[]): Figures {
  const waits = trials.flatMap(({ waitsMs }) => waitsMs).sort((a, b) => a - b);
  const seconds = sum(trials.map((trial) => trial.seconds));
  const overTime = (rate: "downloadMbit" | "downMbit" | "upMbit") =>
    sum(trials.map((trial) => trial[rate] * trial.seconds)) / seconds;
  const lost = sum(trials.map((trial) => trial.lost));
  const samples = waits.length + lost;
  const independent = Math.min(waits.length, seconds * INDEPENDENT_PER_S);
  const mean = sum(waits) / waits.length;
  const variance = sum(waits.map((ms) => (ms - mean) ** 2)) / waits.length;
  const quantile = (share: number) => waits[Math.min(waits.length - 1, Math.floor(waits.length * share))] ?? Number.NaN;
  const rankError = Math.sqrt((0.9 * 0.1) / independent);
  const downloadMbit = overTime("downloadMbit");
  return {
    samples,
    meanMs: { value: mean, error: Math.sqrt(variance / independent) },
    p90Ms: { value: quantile(0.9), error: (quantile(0.9 + rankError) - quantile(0.9 - rankError)) / 2 },
    lostPercent: { value: (100 * lost) / samples, error: (100 * Math.sqrt(Math.max(1, lost))) / samples },
    downloadMbit: { value: downloadMbit, error: (downloadMbit * DOWNLOAD_ERROR) / Math.sqrt(trials.length) },
    downMbit: overTime("downMbit"),
    upMbit: overTime("upMbit"),
  };
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
