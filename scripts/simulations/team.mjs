import { parseFlags, SIMULATE_TEAM } from "../support/arguments.mjs";
import { main } from "../support/progress.mjs";
import { runPinnedNode } from "../support/run.mjs";
import { setup } from "../support/setup.mjs";

/** `npm run simulate:team [-- FLAGS]`: runs the simulator of teams. */
await main(async () => {
  parseFlags(SIMULATE_TEAM);
  await setup({ build: false });
  return runPinnedNode(["--conditions=arctic-source", "test/simulation/team/main.ts", ...process.argv.slice(2)]);
});
