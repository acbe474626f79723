import { readFileSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { missingForWorld } from "../../../packages/dataplane/test/system/support/world.ts";
import { describeUnlessMissing } from "../../support/needs.ts";
import { followPage, wordsOf } from "./follow-page.ts";
import { makeSites, type Sites } from "./sites.ts";

/** To write the output into the pages: `ARCTIC_RECORD=1 npm test -- test/system/manual` */
const isRecording = process.env.ARCTIC_RECORD !== undefined;

/**
 * Each page continues with the cluster that the previous page left. The commands of every page must succeed. With
 * "output", they must also print what the page shows.
 */
const PAGES: readonly (readonly [name: string, checked: "output" | "exit codes"])[] = [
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

describeUnlessMissing(await missingForWorld(), "the manual, on fresh hosts", () => {
  let sites: Sites;
  beforeAll(async () => {
    sites = await makeSites();
  });
  afterAll(() => sites?.destroy());

  test.each(PAGES)("the commands of %s.md run as written: %s", { timeout: PAGE_LIMIT_MS }, async (name, checked) => {
    const path = new URL(`../../../docs/${name}.md`, import.meta.url);
    const page = readFileSync(path, "utf8");
    const seen = await followPage(sites, page);
    expect(seen).toContain("```console");
    if (isRecording) writeFileSync(path, seen);
    else if (checked === "output") expect(wordsOf(seen)).toBe(wordsOf(page));
  });

  test("the README's example has the same commands", () => {
    const commandsOf = (path: string): string[] =>
      readFileSync(new URL(`../../../${path}`, import.meta.url), "utf8").match(/^site-. # arctic .+$/gm) ?? [];
    expect(commandsOf("README.md")).toEqual(commandsOf("docs/connect-two-sites.md").slice(0, 5));
  });
});
