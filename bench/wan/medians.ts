import { median } from "../support/report.ts";

/** Combines results of the same shape. Each number is the median of its runs, or NaN if a run lacks it. */
export function medianResult<T>(runs: readonly T[]): T {
  const [first] = runs;
  if (typeof first === "number")
    return (runs.every(Number.isFinite) ? median(runs as readonly number[]) : Number.NaN) as T;
  if (typeof first !== "object" || first === null) return first as T;
  const keys = Object.keys(first) as (keyof T)[];
  return Object.fromEntries(keys.map((key) => [key, medianResult(runs.map((run) => run?.[key]))])) as T;
}
