import { missingBrowser } from "@arctic/testkit/base/browser.ts";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { sampleOrAll } from "@arctic/testkit/base/repeats.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, test } from "vitest";
import { seedFaults } from "./check.ts";
import { FAULTS } from "./faults.ts";

describeUnlessMissing((await missingForWorld()) ?? missingBrowser(), "the reports of a real cluster", () => {
  test("name each seeded fault and no other, from every peer, and the dashboard agrees", async () => {
    const faults = sampleOrAll(FAULTS.filter(({ isQuick }) => isQuick));
    const results: unknown[] = [];
    await seedFaults(faults, (name, wrong) => results.push([name, wrong]));
    expect(results).toEqual(["a healthy cluster", ...faults.map(({ name }) => name)].map((name) => [name, []]));
  }, 600_000);
});
