/** The benchmarks' pages say what was measured, with which version, and whether a limit holds. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { recordedTables, withRecordedTables } from "../../scripts/support/bench-page.mjs";
import { limited, row, tableOf, verdictSuffix } from "../support/report.ts";
import { headlinesFrom, outdatedHeadlines } from "./headlines.ts";
import { listPages, readTables } from "./pages.ts";

const tableWith = (ms: number) => `${tableOf([limited("an echo", "ms", ms, 10)])}\n`;
const PAGE = [
  `<!-- recorded with 0.5 -->\n\n${tableWith(1)}`,
  `<!-- recorded with 0.6: --against CHECKOUT -->\n\n${tableWith(2)}`,
].join("\n");
const figuresIn = (page: string) => recordedTables(page).map(({ version, rows }) => [version, rows[0]?.get("Arctic")]);

test("a run replaces the figures and the version of the tables with its flags, and of no other table", () => {
  expect(figuresIn(withRecordedTables(PAGE, [], tableWith(3), "0.10"))).toEqual([
    ["0.10", "3 ms"],
    ["0.6", "2 ms"],
  ]);
  const page = withRecordedTables(PAGE, ["--against", "../old"], tableWith(4), "1.0");
  expect(figuresIn(page)).toEqual([
    ["0.5", "1 ms"],
    ["1.0", "4 ms"],
  ]);
  expect(page).toContain("<!-- recorded with 1.0: --against CHECKOUT -->");
});

test("a run that printed no table is not recorded", () => {
  expect(() => withRecordedTables(PAGE, [], "the testbed failed\n", "0.7")).toThrow("printed no table");
});

test.each(listPages())("every recorded table of %s names its version", (page) => {
  const text = readFileSync(`${import.meta.dirname}/../${page}`, "utf8");
  expect(readTables(page)).toHaveLength(text.match(/<!-- recorded/g)?.length ?? 1);
});

test("a headline from an earlier version is named with its page", () => {
  const headlines = headlinesFrom((page) =>
    readTables(page).map((table) => ({ ...table, version: page === "tempest.md" ? "2.0" : "2.1" })),
  );
  expect(outdatedHeadlines(headlines, "2.1")).toEqual([
    expect.stringContaining("was measured with 2.0, not with 2.1. Record bench/tempest.md again."),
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
