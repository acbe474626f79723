import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { parseFlags } from "@arctic/testkit/base/flags.ts";
import { compareNames } from "./compare.ts";
import { scenarioOf } from "./scenarios.ts";
import { startSite } from "./site.ts";

const SHOWN_DIFFERENCES = 8;

/** `npm run compare -- names [--seed N] [--count N]` compares a site's DNS answers with those before Arctic. */
const { values } = parseFlags({
  options: { seed: { type: "string", default: "1" }, count: { type: "string", default: "36" } },
});
const first = Number(values.seed);
const count = Number(values.count);
if (!Number.isInteger(first) || !Number.isInteger(count) || first < 0 || count < 1) {
  console.error("--seed and --count must be whole numbers");
  process.exit(2);
}
const site = await startSite();
let failed = 0;
await withCleanup(site.destroy, async () => {
  for (let seed = first; seed < first + count; seed += 1) {
    const scenario = scenarioOf(seed);
    const differences = await compareNames(site, scenario).catch((error: Error) => [error.message]);
    const shown = count === 1 ? differences : differences.slice(0, SHOWN_DIFFERENCES);
    const verdict = differences.length === 0 ? "✓" : `✗ ${differences.length} differences,`;
    console.log([`${verdict} --seed ${seed}: ${scenario.text}`, ...shown].join("\n    "));
    if (differences.length > 0) failed += 1;
  }
});
console.log(`${count - failed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
