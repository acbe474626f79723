/** Reads the benchmarks' pages. A page is named by its path below `bench`. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type RecordedTable, recordedTables } from "../../scripts/support/bench-page.mjs";

const FOLDER = join(import.meta.dirname, "..");

export function listPages(): string[] {
  return globSync("*/README.md", { cwd: FOLDER }).sort();
}

export function readTables(page: string): RecordedTable[] {
  return recordedTables(readFileSync(join(FOLDER, page), "utf8"));
}

/** Returns a complaint about each page that has a table of another version than `version`. */
export function outdatedPages(tablesOf: typeof readTables, version: string): string[] {
  return listPages().flatMap((page) => {
    const outdated = tablesOf(page).find((table) => table.version !== version);
    return outdated ? `bench/${page} was measured with ${outdated.version}, not with ${version}. Record it again.` : [];
  });
}
