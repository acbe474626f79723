/** `npm run compare -- sockets`: plays seeded sequences of socket calls through routers and through Arctic. */
import { once } from "node:events";
import { choiceFlag, numberFlag, parseFlags, refuse } from "@arctic/testkit/base/flags.ts";
import { COMPARE } from "@arctic/testkit/commands/searches.ts";
import type { Sites } from "@arctic/testkit/sites/sites.ts";
import { generateSequences } from "./generate.ts";
import { PATH_NAMES } from "./paths.ts";
import { compareSequences, DEFAULTS, type Result } from "./run.ts";
import { parseSequence, type Sequence } from "./sequence.ts";
import { JOINS } from "./sites.ts";

const { values } = parseFlags(COMPARE.sockets);
const [through = DEFAULTS.through] = choiceFlag("through", [values.through], JOINS);
const results = await compareSequences(chosenSequences(), choiceFlag("path", values.path, PATH_NAMES), {
  through,
  jobs: numberFlag("jobs", values.jobs, 1),
  shrinkS: numberFlag("shrink", values.shrink, 0),
  checkout: process.env.ARCTIC_RELEASE_CHECKOUT,
  onResult: print,
});
process.exitCode = results.every(({ faults }) => faults.length === 0) ? 0 : 1;

function chosenSequences(): Sequence[] {
  const count = numberFlag("count", values.count ?? String(values.play === undefined ? DEFAULTS.count : 1), 1);
  if (values.play === undefined) return generateSequences(numberFlag("seed", values.seed, 0), count);
  try {
    const sequence = parseSequence(values.play);
    return Array.from({ length: count }, () => sequence);
  } catch (error) {
    return refuse(`--play: ${(error as Error).message}`);
  }
}

async function print({ path, summary, faults, notes }: Result, routers: Sites, arctic: Sites): Promise<void> {
  for (const note of notes) console.log(`~ ${note}`);
  for (const fault of faults) console.log(`✗ ${fault}`);
  console.log(`${faults.length === 0 ? "✓" : "✗"} sockets on the ${path} path: ${summary}\n`);
  if (!values.hold || faults.length === 0) return;
  console.log(
    `Arctic's entry is ${arctic.name("entry")}, with files in ${arctic.folder}. The router is ${routers.name("entry")}.`,
  );
  await once(process.stdin.resume(), "data");
  process.stdin.pause();
}
