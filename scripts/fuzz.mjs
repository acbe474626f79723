import { pinned } from "./support/run.mjs";
import { main } from "./support/say.mjs";
import { setup } from "./support/setup.mjs";

/** `npm run fuzz [-- FLAGS]`: feeds mutated frames and documents to core. */
await main(async () => {
  await setup({ build: false });
  return pinned(["--conditions=arctic-source", "--expose-gc", "test/fuzz/main.ts", ...process.argv.slice(2)]);
});
