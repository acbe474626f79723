import { parseFlags, SIMULATE_FLEET } from "../support/arguments.mjs";
import { main } from "../support/progress.mjs";
import { runPinnedNode } from "../support/run.mjs";
import { setup } from "../support/setup.mjs";

/** `npm run simulate:fleet [-- FLAGS]`: runs the simulator of fleets. */
await main(async () => {
  parseFlags(SIMULATE_FLEET);
  await setup({ build: false });
  return runPinnedNode(["--conditions=arctic-source", "test/simulation/fleet/main.ts", ...process.argv.slice(2)]);
});
