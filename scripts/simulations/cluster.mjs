import { parseFlags, SIMULATE } from "../support/arguments.mjs";
import { main } from "../support/progress.mjs";
import { runPinnedNode } from "../support/run.mjs";
import { setup } from "../support/setup.mjs";

/** `npm run simulate [-- FLAGS]`: runs the simulator of core. */
await main(async () => {
  parseFlags(SIMULATE);
  await setup({ build: false });
  return runPinnedNode(["--conditions=arctic-source", "test/simulation/main.ts", ...process.argv.slice(2)]);
});
