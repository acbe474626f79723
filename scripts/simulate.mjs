import { pinned } from "./support/run.mjs";
import { main } from "./support/say.mjs";
import { setup } from "./support/setup.mjs";

/** `npm run simulate [-- FLAGS]`: runs the simulator of core. */
await main(async () => {
  await setup({ build: false });
  return pinned(["--conditions=arctic-source", "test/simulation/main.ts", ...process.argv.slice(2)]);
});
