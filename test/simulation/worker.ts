import type { RunResult } from "./checkers.ts";
import { runBranches } from "./large/branches.ts";
import { runHistory } from "./membership/scenario.ts";
import { SCENARIOS } from "./scenarios.ts";

/** A run that the parent requests. Handing out one seed at a time keeps all workers busy until the end. */
export interface Job {
  readonly scenario: string;
  readonly peers: number;
  readonly seed: number;
  readonly isHostile: boolean;
}

/** A run's result, or the error that ended it. */
export type Answer = { readonly seed: number } & ({ readonly result: RunResult } | { readonly error: string });

process.on("message", (job: Job) => process.send?.(answerTo(job)));
process.on("disconnect", () => process.exit());

function answerTo({ scenario, peers, seed, isHostile }: Job): Answer {
  try {
    if (scenario === "branches") return { seed, result: runBranches(seed, peers) };
    const result = scenario === "membership" ? runHistory(seed, isHostile) : SCENARIOS[scenario]?.run(seed, peers);
    return result === undefined ? { seed, error: `no scenario ${scenario}` } : { seed, result };
  } catch (error) {
    return {
      seed,
      error: error instanceof Error ? `${error.message} ${error.stack?.split("\n")[1]?.trim() ?? ""}` : String(error),
    };
  }
}
