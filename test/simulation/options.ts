import { parseArgs } from "node:util";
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

export const HELP = `Usage: npm run simulate -- [--seeds N] [--from SEED] [--peers N] [--scenario NAME]
       npm run simulate -- --scenario membership [--seeds N | --seed SEED] [--hostile] [--verbose]

Runs the real core in virtual time with seeded faults, on all cores. A failure prints one line that replays it.
Without flags: 100 seeds of 16 peers under chaos.

${Object.entries(SCENARIOS)
  .map(([name, scenario]) => `  ${name.padEnd(10)} ${scenario.text}`)
  .join("\n")}
`;

/** Parses the command line. Returns `help` for --help, or `wrong` with a message if a flag is invalid. */
export function batchFrom(args: readonly string[]): Batch | "help" | { readonly wrong: string } {
  let values: Record<string, string | boolean | undefined>;
  try {
    ({ values } = parseArgs({
      args: [...args],
      options: {
        seeds: { type: "string", default: "100" },
        from: { type: "string", default: "1" },
        peers: { type: "string", default: "16" },
        scenario: { type: "string", default: "chaos" },
        seed: { type: "string" },
        hostile: { type: "boolean", default: false },
        verbose: { type: "boolean", default: false },
        help: { type: "boolean", default: false },
      },
    }));
  } catch (error) {
    return { wrong: error instanceof Error ? error.message : String(error) };
  }
  if (values.help === true) return "help";
  const { seed } = values;
  const [seeds, from, peers] = [seed === undefined ? values.seeds : 1, seed ?? values.from, values.peers].map(Number);
  const name = String(values.scenario);
  const mostPeers = name === "branches" ? 600 : 200;
  if (!isCount(seeds) || !isCount(from) || !isCount(peers) || peers > mostPeers)
    return { wrong: `--seeds and --from take whole numbers from 1, --peers from 1 to ${mostPeers}` };
  if (scenarioNamed(name) === undefined)
    return { wrong: `there is no scenario ${name}: use one of ${Object.keys(SCENARIOS).join(", ")}` };
  const isHostile = values.hostile === true;
  const isVerbose = values.verbose === true;
  if (name !== "membership" && (isHostile || isVerbose))
    return { wrong: "--hostile and --verbose belong to the scenario membership" };
  return { scenario: name, from, seeds, peers, isHostile, isVerbose };
}

export function scenarioNamed(name: string): Pick<Scenario, "text" | "mustHit"> | undefined {
  return Object.hasOwn(SCENARIOS, name) ? SCENARIOS[name] : undefined;
}

function isCount(value: number | undefined): value is number {
  return value !== undefined && Number.isSafeInteger(value) && value >= 1;
}
