import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { runSeededSearch } from "@arctic/testkit/base/seeded-search.ts";
import { compareNames } from "./compare.ts";
import { scenarioOf } from "./scenarios.ts";
import { type Site, startSite } from "./site.ts";

/** `npm run compare -- names [--seed N] [--count N]` compares a site's DNS answers with those before Arctic. */
// The site starts with the first scenario, so that a bad flag leaves nothing behind.
let site: Site | undefined;
await withCleanup(
  async () => site?.destroy(),
  () =>
    runSeededSearch(scenarioOf, async (scenario) => {
      site ??= await startSite();
      return compareNames(site, scenario);
    }),
);
