import { readFileSync } from "node:fs";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, test } from "vitest";
import { TOUR, testPages } from "./support/pages.ts";

describeUnlessMissing(await missingForWorld(), "the manual, on fresh hosts", () => {
  testPages(TOUR);

  test("the README's example has the same commands", () => {
    const commandsOf = (path: string): string[] =>
      readFileSync(new URL(`../../../${path}`, import.meta.url), "utf8").match(/^site-. # arctic .+$/gm) ?? [];
    expect(commandsOf("README.md")).toEqual(commandsOf("docs/tasks/connect-two-sites.md").slice(0, 5));
  });
});
