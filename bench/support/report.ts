/** One measured value and its baseline, from the same run. */
export interface Row {
  readonly name: string;
  readonly value: number;
  readonly unit: string;
  readonly rival: string;
  readonly rival_value: number;
  /** value / rival_value. */
  readonly ratio: number;
  /** The target, for example ">= 0.9" for the ratio. */
  readonly target: string;
  readonly ok: boolean;
  /** The bound that must hold. A target that differs from it is a goal, which is only reported. */
  readonly limit?: { readonly text: string; readonly holds: boolean } | undefined;
}

/** A bound for a ratio. It is a limit, unless `limit` makes it a goal by naming a weaker bound, or none. */
export type Target = ({ readonly atLeast: number } | { readonly atMost: number }) & {
  readonly limit?: number | "none";
};

export function row(name: string, unit: string, value: number, rival: string, rivalValue: number, target: Target): Row {
  const ratio = value / rivalValue;
  const judge = (bound: number) =>
    "atLeast" in target
      ? { text: `>= ${bound}`, holds: ratio >= bound }
      : { text: `<= ${bound}`, holds: ratio <= bound };
  const bound = "atLeast" in target ? target.atLeast : target.atMost;
  const { text, holds } = judge(bound);
  const limit = target.limit === "none" ? undefined : judge(target.limit ?? bound);
  return { name, value, unit, rival, rival_value: rivalValue, ratio, target: text, ok: holds, limit };
}

/** A value with a fixed bound. That depends on the machine, so it is a goal. Only a count of failures that must be 0 is a limit. */
export function limited(name: string, unit: string, value: number, bound: number): Row {
  const ok = value <= bound;
  const limit = bound === 0 ? { text: `0 ${unit}`.trimEnd(), holds: ok } : undefined;
  return { ...row(name, unit, value, "limit", bound, { atMost: 1 }), ok, limit };
}

/** Shows a baseline in a row from {@link limited}. The fixed bound remains the target. */
export function withBaseline(limitedRow: Row, rival: string, rivalValue: number): Row {
  const { value, unit, rival_value: limit } = limitedRow;
  const target = `${figure(limit)} ${unit}`;
  return { ...limitedRow, rival, rival_value: rivalValue, ratio: value / rivalValue, target };
}

/** A value without a baseline or a target. */
export function shown(name: string, unit: string, value: number): Row {
  return row(name, unit, value, "", 1, { atLeast: 0 });
}

/**
 * Prints `text`, by default a table of the rows, or JSON lines with `--json`. Sets exit code 1 if a limit is broken, or a measurement has failed.
 */
export function report(rows: readonly Row[], text: string = tableOf(rows)): void {
  const lines = process.argv.includes("--json") ? rows.map((item) => JSON.stringify(item)) : [text];
  process.stdout.write(`${lines.join("\n")}\n`);
  process.exitCode = rows.every(({ value, limit }) => limit?.holds ?? Number.isFinite(value)) ? 0 : 1;
}

/** Formats the rows as a Markdown table for the benchmark's page. Omits the baseline and the ratio if no row has a baseline. */
export function tableOf(rows: readonly Row[]): string {
  const cells = rows.map(({ name, value, unit, rival, rival_value, ratio, target, ok, limit }) => {
    const ours = `${figure(value)} ${unit}`.trimEnd();
    const theirs = `${figure(rival_value)} ${unit}`.trimEnd();
    if (rival === "") return [name, ours, "", "", ""];
    if (rival === "limit") return [name, ours, "", "", targetText(theirs, ok, limit)];
    return [name, ours, `${rival}: ${theirs}`, ratio.toFixed(2), targetText(target, ok, limit)];
  });
  const hasBaseline = cells.some(([, , baseline]) => baseline !== "");
  const visible = (all: string[]) => (hasBaseline ? all : all.toSpliced(2, 2));
  return markdownTable(visible(["measurement", "Arctic", "baseline", "ratio", "target"]), cells.map(visible));
}

function targetText(target: string, isMet: boolean, limit: Row["limit"]): string {
  const goal = target === limit?.text ? [] : [`goal ${target}${isMet ? "" : ", missed"}`];
  if (limit === undefined || limit.text === ">= 0") return goal.join();
  return [...goal, `limit ${limit.text}${limit.holds ? "" : ", broken"}`].join("; ");
}

/** Returns the suffix for a cell of a compact table, which has no column for the target. */
export function verdictSuffix({ ok, limit }: Row): string {
  if (limit?.holds === false) return ", broken";
  return ok ? "" : ", missed";
}

export function markdownTable(head: readonly string[], body: readonly (readonly string[])[]): string {
  const widths = head.map((title, at) => Math.max(3, title.length, ...body.map((cells) => cells[at]?.length ?? 0)));
  return [head, widths.map((width) => "-".repeat(width)), ...body]
    .map((cells) => `| ${widths.map((width, at) => (cells[at] ?? "").padEnd(width)).join(" | ")} |`)
    .join("\n");
}

/** The median. Runs on a shared machine have outliers, which would distort a mean. */
export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)] ?? Number.NaN;
}

/** Formats a value as a whole number from 100 up, and with three significant digits below 100. */
export function figure(value: number): string {
  if (Number.isNaN(value)) return "none";
  return value >= 100 ? Math.round(value).toLocaleString("en-US") : String(Number(value.toPrecision(3)));
}
