import { readFileSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { missingForWorld } from "../../../packages/dataplane/test/system/support/world.ts";
import { describeUnlessMissing } from "../../support/needs.ts";
import { followPage, wordsOf } from "./follow-page.ts";
import { makeSites, type Sites } from "./sites.ts";

/** To write the output into the pages: `ARCTIC_RECORD=1 npm test -- test/system/manual` */
const isRecording = process.env.ARCTIC_RECORD !== undefined;

/** Each page continues with the cluster that the one before it has left. */
const LATER_PAGES = ["troubleshooting", "services", "compose", "licenses", "operators", "hosts"];

describeUnlessMissing(await missingForWorld(), "the manual, on fresh hosts", () => {
  let sites: Sites;
  beforeAll(async () => {
    sites = await makeSites();
  });
  afterAll(() => sites?.destroy());

  async function follow(name: string): Promise<{ readonly written: string; readonly seen: string }> {
    const path = new URL(`../../../docs/${name}.md`, import.meta.url);
    const page = readFileSync(path, "utf8");
    const seen = await followPage(sites, page);
    if (isRecording) writeFileSync(path, seen);
    return { written: isRecording ? seen : page, seen };
  }

  test("the commands of the first page connect two sites, and print what it shows", async () => {
    const { written, seen } = await follow("connect-two-sites");
    expect(wordsOf(seen)).toBe(wordsOf(written));
  });

  test("the README's example has the same commands", () => {
    const commandsOf = (path: string): string[] =>
      readFileSync(new URL(`../../../${path}`, import.meta.url), "utf8").match(/^site-. # arctic .+$/gm) ?? [];
    expect(commandsOf("README.md")).toEqual(commandsOf("docs/connect-two-sites.md").slice(0, 5));
  });

  test.each(LATER_PAGES)("the commands of %s.md succeed", async (name) => {
    expect((await follow(name)).seen).toContain("```console");
  });
});
