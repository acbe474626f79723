import { readFileSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Actions, followPage, wordsOf } from "./follow-page.ts";
import type { Layout } from "./sites.ts";
import { makeSites, moveOperatorToBranch, type Sites } from "./sites.ts";

/** To write the output into the pages: `ARCTIC_RECORD=1 npm test -- test/system/manual` */
const isRecording = process.env.ARCTIC_RECORD !== undefined;

/** The commands of every page must succeed. With "output", they must also print what the page shows. */
export type Page = readonly [name: string, checked: "output" | "exit codes", rewrite?: (page: string) => string];

/** The pages that a reader follows on one cluster. */
export const TOUR: readonly Page[] = [
  ["connect-two-sites", "output"],
  ["troubleshooting", "exit codes"],
  ["access", "output"],
  ["devices", "output"],
  ["compose", "exit codes"],
  ["services", "exit codes"],
  ["licenses", "exit codes"],
  ["operators", "exit codes"],
  ["hosts", "exit codes"],
];

/** A page has dozens of commands. If a page times out, its commands keep running during the next page. */
const PAGE_LIMIT_MS = 600_000;

/**
 * Defines a test for each page, on fresh hosts. Each page continues with the cluster that the previous page left.
 * Returns a function that gives later tests these hosts.
 */
export function testPages(pages: readonly Page[], actions?: Actions, layout?: Layout): () => Sites {
  let sites: Sites;
  beforeAll(async () => {
    sites = await makeSites(layout);
  });
  afterAll(() => sites?.destroy());

  test.for(pages)(
    "the commands of %s.md run as written: %s",
    { timeout: PAGE_LIMIT_MS },
    async ([name, checked, rewrite]) => {
      const path = new URL(`../../../../docs/tasks/${name}.md`, import.meta.url);
      const page = readFileSync(path, "utf8");
      if (layout === "branch" && name !== pages[0]?.[0]) await moveOperatorToBranch(sites);
      const seen = await followPage(sites, rewrite?.(page) ?? page, actions);
      expect(seen).toContain("```console");
      if (isRecording && (layout === undefined || checked === "output")) writeFileSync(path, seen);
      else if (checked === "output") expect(wordsOf(seen)).toBe(wordsOf(page));
    },
  );
  return () => sites;
}
