import { spawnSync } from "node:child_process";
import { parseArgs } from "node:util";
import { compare, type Scenario, scenarioText } from "./compare.ts";
import { CONFIGURATIONS, type Configuration, type ConfigurationName } from "./configurations.ts";
import { sampleOf } from "./sample.ts";

/** `npm run compare -- [--count N] [--seed N] [KEY=VALUE…]`: compares Arctic with plain routing. The words fix parts of each scenario. */
const { values, positionals } = parseArgs({
  options: { count: { type: "string", default: "60" }, seed: { type: "string", default: "1" } },
  allowPositionals: true,
});
const fixed = Object.fromEntries(positionals.map((word) => word.split("="))) as Partial<Scenario>;
const names = Object.entries<Configuration>(CONFIGURATIONS).flatMap(([name, { needs = [] }]) => {
  const missing = needs.filter((program) => spawnSync("sh", ["-c", `command -v ${program}`]).status !== 0);
  if (missing.length > 0) console.log(`left out: ${name}, because this machine lacks ${missing.join(" and ")}`);
  return missing.length > 0 ? [] : [name as ConfigurationName];
});

let failed = 0;
const scenarios = sampleOf(Number(values.seed), Number(values.count), names).map((one) => ({ ...one, ...fixed }));
for (const scenario of scenarios) {
  const differences = await compare(scenario).catch((error: Error) => [error.message]);
  console.log([`${differences.length === 0 ? "✓" : "✗"} ${scenarioText(scenario)}`, ...differences].join("\n    "));
  if (differences.length > 0) failed += 1;
}
console.log(`${scenarios.length - failed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
