import { FUZZ, parseFlags } from "./support/arguments.mjs";
import { main } from "./support/progress.mjs";
import { runPinnedNode } from "./support/run.mjs";
import { setup } from "./support/setup.mjs";

/** `npm run fuzz [-- FLAGS]`: feeds mutated frames and documents to core. */
await main(async () => {
  parseFlags(FUZZ);
  await setup({ build: false });
  return runPinnedNode(["--conditions=arctic-source", "--expose-gc", "test/fuzz/main.ts", ...process.argv.slice(2)]);
});
