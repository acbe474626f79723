import { existsSync } from "node:fs";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import { compareNames } from "./compare.ts";
import { scenarioOf } from "./scenarios.ts";
import { type Site, startSite } from "./site.ts";

const hasPrograms = existsSync("/usr/bin/dig") && existsSync("/usr/sbin/unbound");
const missing = (await missingForWorld()) ?? (hasPrograms ? undefined : "dig or Unbound is not installed");

describeUnlessMissing(missing, "a site's DNS answers beside those before Arctic", () => {
  let site: Site;

  beforeAll(async () => {
    site = await startSite();
  });

  afterAll(() => site?.destroy());

  // Four consecutive seeds have every upstream and every cache.
  test.each([1, 2, 3, 4].map(scenarioOf))("only internal names change: $text", async (scenario) => {
    expect(await compareNames(site, scenario)).toEqual([]);
  });
});
