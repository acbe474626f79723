/** Reads the benchmarks' pages. A page is named by its path below `bench`. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type RecordedTable, recordedTables } from "../../scripts/support/bench-page.mjs";

const FOLDER = join(import.meta.dirname, "..");

export function listPages(): string[] {
  return globSync(["*.md", "*/README.md"], { cwd: FOLDER })
    .filter((page) => page !== "RESULTS.md")
    .sort();
}

export function readTables(page: string): RecordedTable[] {
  return recordedTables(readFileSync(join(FOLDER, page), "utf8"));
}
