import { parseFlags, refuse } from "@arctic/testkit/base/flags.ts";
import { SIMULATE } from "@arctic/testkit/commands/searches.ts";
import { BRANCHES } from "./large/branches.ts";
import { MEMBERSHIP } from "./membership/scenario.ts";
import { SCENARIOS as FORMED, type Scenario } from "./scenarios.ts";

/** Settings of a batch of runs. */
export interface Batch {
  readonly scenario: string;
  readonly from: number;
  readonly seeds: number;
  readonly peers: number;
  /** Only for the scenario `membership`: some members attack the others. */
  readonly isHostile: boolean;
  /** Only for the scenario `membership`: prints every event. */
  readonly isVerbose: boolean;
}

const SCENARIOS: Readonly<Record<string, Pick<Scenario, "text" | "mustHit">>> = {
  ...FORMED,
  branches: { text: BRANCHES, mustHit: [] },
  membership: { text: MEMBERSHIP, mustHit: [] },
};

/** Reads the command line. */
export function readBatch(): Batch {
  const { values } = parseFlags(SIMULATE);
  const { seed } = values;
  const [seeds, from, peers] = [seed === undefined ? values.seeds : 1, seed ?? values.from, values.peers].map(Number);
  const name = values.scenario;
  const mostPeers = name === "branches" ? 600 : 200;
  if (!isCount(seeds) || !isCount(from) || !isCount(peers) || peers > mostPeers)
    refuse(`--seeds and --from take whole numbers from 1, --peers from 1 to ${mostPeers}`);
  const scenarios = Object.entries(SCENARIOS).map(([known, { text }]) => `  ${known.padEnd(10)} ${text}`);
  if (scenarioNamed(name) === undefined) refuse(`There is no scenario ${name}. There are:\n${scenarios.join("\n")}`);
  const isHostile = values.hostile;
  const isVerbose = values.verbose;
  if (name !== "membership" && (isHostile || isVerbose))
    refuse("--hostile and --verbose belong to the scenario membership");
  return { scenario: name, from, seeds, peers, isHostile, isVerbose };
}

export function scenarioNamed(name: string): Pick<Scenario, "text" | "mustHit"> | undefined {
  return Object.hasOwn(SCENARIOS, name) ? SCENARIOS[name] : undefined;
}

function isCount(value: number | undefined): value is number {
  return value !== undefined && Number.isSafeInteger(value) && value >= 1;
}
