import { expect, test } from "vitest";
import { missingForWorld } from "../../../packages/dataplane/test/system/support/world.ts";
import { describeUnlessMissing } from "../../support/needs.ts";
import { seedFaults } from "./check.ts";
import { FAULTS } from "./faults.ts";

describeUnlessMissing(await missingForWorld(), "the reports of a real cluster", () => {
  test("name each seeded fault and no other, from every peer", async () => {
    const faults = FAULTS.filter(({ isQuick }) => isQuick);
    const results: unknown[] = [];
    await seedFaults(faults, (name, wrong) => results.push([name, wrong]));
    expect(results).toEqual(["a healthy cluster", ...faults.map(({ name }) => name)].map((name) => [name, []]));
  }, 400_000);
});
