/** The benchmarks' pages say what was measured, with which code, and whether a limit holds. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { recordedTables, withRecordedTables } from "../../scripts/support/bench-page.mjs";
import { limited, row, tableOf, verdictSuffix } from "../support/report.ts";
import { listPages, outdatedPages, readTables } from "./pages.ts";

const tableWith = (ms: number) => `${tableOf([limited("an echo", "ms", ms, 10)])}\n`;
const PAGE = [
  `<!-- recorded with 0.5 at e47963f5 -->\n\n${tableWith(1)}`,
  `<!-- recorded with 0.6 at cd0da2aa: --rounds 3 -->\n\n${tableWith(2)}`,
].join("\n");
const MEASURED = { version: "0.10", commit: "0123abcd" };
const figuresIn = (page: string) =>
  recordedTables(page).map(({ version, commit, rows }) => [version, commit, rows[0]?.get("Arctic")]);

test("a run replaces the figures, version and commit of the tables with its flags, and of no other table", () => {
  expect(figuresIn(withRecordedTables(PAGE, [], tableWith(3), MEASURED))).toEqual([
    ["0.10", "0123abcd", "3 ms"],
    ["0.6", "cd0da2aa", "2 ms"],
  ]);
  const page = withRecordedTables(PAGE, ["--rounds", "3"], tableWith(4), MEASURED);
  expect(figuresIn(page)).toEqual([
    ["0.5", "e47963f5", "1 ms"],
    ["0.10", "0123abcd", "4 ms"],
  ]);
  expect(page).toContain("<!-- recorded with 0.10 at 0123abcd: --rounds 3 -->");
});

test("a run that printed no table is not recorded", () => {
  expect(() => withRecordedTables(PAGE, [], "the testbed failed\n", MEASURED)).toThrow("printed no table");
});

test.each(listPages())("every recorded table of %s names its version and commit", (page) => {
  const text = readFileSync(`${import.meta.dirname}/../${page}`, "utf8");
  expect(readTables(page)).toHaveLength(text.match(/<!-- recorded/g)?.length ?? 1);
});

test.each(listPages())("%s has a limit", (page) => {
  const cells = readTables(page).flatMap(({ rows }) => rows.flatMap((cells) => [...cells.entries()].flat()));
  // The scorecard's limit applies to a whole column.
  expect(cells.filter((cell) => /\blimit [<>\d]|^÷ routers$/.test(cell))).not.toEqual([]);
});

test("a page with figures of an earlier version is named", () => {
  const tablesOf = (page: string) =>
    readTables(page).map((table) => ({ ...table, version: page === "tempest/README.md" ? "2.0" : "2.1" }));
  expect(outdatedPages(tablesOf, "2.1")).toEqual([
    "bench/tempest/README.md was measured with 2.0, not with 2.1. Record it again.",
  ]);
});

test.each([
  [90, ""],
  [80, ", missed"],
  [60, ", broken"],
  [Number.NaN, ", broken"],
])("a compact cell tells a missed goal from a broken limit: %d", (mbit, suffix) => {
  expect(verdictSuffix(row("a download", "Mbit/s", mbit, "BBR", 100, { atLeast: 0.85, limit: 0.7 }))).toBe(suffix);
});
