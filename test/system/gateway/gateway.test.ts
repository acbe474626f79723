import { expect, test } from "vitest";
import { missingForWorld } from "../../../packages/dataplane/test/system/support/world.ts";
import { describeUnlessMissing } from "../../support/needs.ts";
import { compare, scenarioText } from "./compare.ts";
import { CONFIGURATIONS, type Configuration, type ConfigurationName } from "./configurations.ts";
import { sampleOf } from "./sample.ts";

const names = Object.entries<Configuration>(CONFIGURATIONS).flatMap(([name, { needs }]) =>
  needs === undefined ? [name as ConfigurationName] : [],
);

describeUnlessMissing(await missingForWorld(), "Arctic beside plain routing", () => {
  // `npm run compare -- --count 1 WORDS` repeats a scenario by the words of its title.
  test.each(sampleOf(1, 4, names).map((scenario) => [scenarioText(scenario), scenario] as const))(
    "clients and servers see no difference with %s",
    async (_, scenario) => expect(await compare(scenario)).toEqual([]),
    240_000,
  );
});
