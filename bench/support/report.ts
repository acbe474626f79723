import { table } from "../../examples/quickstart/view/table.ts";

/** One measured value and its rival's, from the same run. */
export interface Row {
  readonly name: string;
  readonly value: number;
  readonly unit: string;
  readonly rival: string;
  readonly rival_value: number;
  /** value / rival_value. */
  readonly ratio: number;
  /** The target for the ratio, for example ">= 0.9". */
  readonly target: string;
  readonly ok: boolean;
}

export function row(
  name: string,
  unit: string,
  value: number,
  rival: string,
  rivalValue: number,
  target: { atLeast: number } | { atMost: number },
): Row {
  const ratio = value / rivalValue;
  const isMet = "atLeast" in target ? ratio >= target.atLeast : ratio <= target.atMost;
  const text = "atLeast" in target ? `>= ${target.atLeast}` : `<= ${target.atMost}`;
  return { name, value, unit, rival, rival_value: rivalValue, ratio, target: text, ok: isMet };
}

/** A value with a fixed limit instead of a rival. */
export function limited(name: string, unit: string, value: number, limit: number): Row {
  return row(name, unit, value, "limit", limit, { atMost: 1 });
}

/** Prints a table, or JSON lines with `--json`. Sets exit code 1 if a target was missed. */
export function report(rows: readonly Row[]): void {
  if (process.argv.includes("--json")) {
    for (const item of rows) process.stdout.write(`${JSON.stringify(item)}\n`);
  } else {
    const cells = rows.map((item) => [
      item.name,
      `${figure(item.value)} ${item.unit}`,
      `${item.rival}: ${figure(item.rival_value)} ${item.unit}`,
      item.ratio.toFixed(2),
      item.target,
      item.ok ? "ok" : "MISSED",
    ]);
    process.stdout.write(`${table([["what", "Arctic", "beside it", "ratio", "target", ""], ...cells])}\n`);
  }
  process.exitCode = rows.every((item) => item.ok) ? 0 : 1;
}

/** The median. Runs on a shared machine have outliers, which would distort a mean. */
export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)] ?? Number.NaN;
}

/** The median result of each job. The rounds are interleaved, so all jobs run under the same conditions. */
export function mediansOf(rounds: number, ...jobs: readonly (() => number)[]): number[] {
  const results = jobs.map((): number[] => []);
  for (let round = 0; round < rounds; round += 1)
    for (const [index, job] of jobs.entries()) results[index]?.push(job());
  return results.map(median);
}

function figure(value: number): string {
  return value >= 100 ? Math.round(value).toLocaleString("en-US") : value.toPrecision(3);
}
