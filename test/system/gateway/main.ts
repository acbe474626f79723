import { once } from "node:events";
import { parseFlags } from "@arctic/testkit/base/flags.ts";
import { COMPARE } from "@arctic/testkit/commands/searches.ts";
import type { Options } from "../networks/compare.ts";
import { compareDeletions } from "../networks/deletions/compare.ts";
import { playHistories } from "../networks/run.ts";
import { generateSequences } from "../sockets/generate.ts";
import { PATH_NAMES } from "../sockets/paths.ts";
import { compareSequences, DEFAULTS } from "../sockets/run.ts";
import { compare, type Scenario, scenarioText } from "./compare.ts";
import { ALL_CONFIGURATIONS, type ConfigurationName } from "./configurations.ts";
import { sampleOf } from "./sample.ts";

/** `npm run compare`: compares Arctic with plain routers. */
const { values, positionals } = parseFlags(COMPARE.gateway);
const namesScenarios = values.count !== undefined || positionals.length > 0;
const runsAll = !namesScenarios && values.histories === undefined && !values.deletions;
const tally = { passed: 0, failed: 0 };
if (namesScenarios || runsAll) await compareScenarios(numberOf("count", 60));
if (values.histories !== undefined || runsAll) await compareHistories(numberOf("histories", 20));
if (values.deletions || runsAll)
  for (const { name, differences } of await compareDeletions()) print(`deleting ${name}`, differences);
if (runsAll) await compareSockets();
console.log(`${tally.passed} passed, ${tally.failed} failed`);
process.exitCode = tally.failed === 0 ? 0 : 1;

function numberOf(flag: Exclude<keyof typeof values, "hold" | "deletions">, fallback = 0): number {
  const number = Number(values[flag] ?? fallback);
  if (Number.isInteger(number) && number >= (flag === "jobs" ? 1 : 0)) return number;
  console.error(`--${flag} ${values[flag]} is not a number that it takes`);
  return process.exit(2);
}

function print(title: string, differences: readonly string[]): void {
  console.log([`${differences.length === 0 ? "✓" : "✗"} ${title}`, ...differences].join("\n    "));
  tally[differences.length === 0 ? "passed" : "failed"] += 1;
}

async function compareScenarios(count: number): Promise<void> {
  const fixed = Object.fromEntries(positionals.map((word) => word.split("="))) as Partial<Scenario>;
  const names = Object.keys(ALL_CONFIGURATIONS) as ConfigurationName[];
  const waiting = sampleOf(numberOf("seed"), count, names).map((one) => ({ ...one, ...fixed }));
  const work = async () => {
    for (let scenario = waiting.shift(); scenario !== undefined; scenario = waiting.shift())
      print(scenarioText(scenario), await compare(scenario).catch((error: Error) => [error.message]));
  };
  await Promise.all(Array.from({ length: numberOf("jobs") }, work));
}

async function compareSockets(): Promise<void> {
  const sequences = generateSequences(numberOf("seed"), DEFAULTS.count);
  for (const { path, summary, faults } of await compareSequences(sequences, PATH_NAMES, DEFAULTS))
    print(`sockets on the ${path} path: ${summary}`, faults);
}

async function compareHistories(count: number): Promise<void> {
  const hold: Options["onDifference"] = async ({ arctic, plain }, report) => {
    console.log(report.join("\n"));
    console.log(
      `Arctic's gateway a is ${arctic.name("a")}, with files in ${arctic.folder}. The router is ${plain.name("a")}.`,
    );
    await once(process.stdin.resume(), "data");
    process.stdin.pause();
  };
  const seeds = Array.from({ length: count }, (_, at) => numberOf("seed") + at);
  const options = { jobs: numberOf("jobs"), settleLimitMs: numberOf("settle") * 1000 };
  await playHistories(seeds, values.hold ? { ...options, onDifference: hold } : options, ({ seed, report }) =>
    print(`history ${seed}`, report),
  );
}
