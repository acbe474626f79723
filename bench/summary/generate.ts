/** Writes the tables of RESULTS.md and the README, and the chart, from the benchmarks' pages. `--check` only compares them. */
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type Measured, measuredVersion } from "../../scripts/support/bench-page.mjs";
import { figure, markdownTable } from "../support/report.ts";
import { chartOf } from "./chart.ts";
import { headlinesFrom } from "./headlines.ts";
import { listPages, outdatedPages, readTables } from "./pages.ts";

const ROOT = join(import.meta.dirname, "../..");
const headlines = headlinesFrom(readTables);

/** Names the measured code, as in "0.8 (1a2b3c4d)". */
function codeOf(all: readonly Measured[]): string {
  return [...new Set(all.map(({ version, commit }) => `${version} (${commit})`))].sort().join(" and ");
}

function headlineTable(folder: string): string {
  const rows = headlines.map(({ title, path, page, unit, better, figures: [ours, ...baselines] }) => {
    const [best] = baselines.toSorted((a, b) => (better === "less" ? a.value - b.value : b.value - a.value));
    const own = ours?.value ?? Number.NaN;
    const other = best?.value ?? Number.NaN;
    return [
      `[${title}](${folder}${page})`,
      path,
      `${figure(own)} ${unit}`,
      `${best?.name}: ${figure(other)} ${unit}`,
      (better === "less" ? other / own : own / other).toFixed(2),
    ];
  });
  return markdownTable(["work", "path", "Arctic", "best baseline", "Arctic's speed ÷ baseline"], rows);
}

function missesTable(): string {
  const body = listPages().map((page) => {
    const tables = readTables(page);
    const rows = tables.flatMap((table) => table.rows);
    const count = (word: string) =>
      rows.filter((cells) => cells.get(word) || [...cells.values()].join().includes(`, ${word}`)).length;
    return [`[${dirname(page)}](${page})`, codeOf(tables), `${count("broken") || ""}`, `${count("missed") || ""}`];
  });
  return markdownTable(["benchmark", "measured with", "rows that break a limit", "rows that miss a goal"], body);
}

function update(path: string, change: (text: string) => string): void {
  const before = readFileSync(join(ROOT, path), "utf8");
  const after = change(before);
  if (!process.argv.includes("--check")) writeFileSync(join(ROOT, path), after);
  else if (after !== before) {
    process.stdout.write(`${path} differs from the recorded figures. Run: npx node bench/summary/generate.ts\n`);
    process.exitCode = 1;
  }
}

const withTables =
  (...tables: string[]) =>
  (text: string) =>
    text.replace(/(?<=<!-- generated -->\n\n)(?:\|.*\n)+/g, () => `${tables.shift()}\n`);

update("bench/RESULTS.md", withTables(headlineTable(""), missesTable()));
update("README.md", withTables(headlineTable("bench/")));
update("docs/images/wan.svg", () => chartOf(headlines));

for (const complaint of outdatedPages(readTables, measuredVersion())) {
  process.stdout.write(`${complaint}\n`);
  process.exitCode = 1;
}
