import { parseFlags, SIMULATE_REVOCATION } from "../support/arguments.mjs";
import { main } from "../support/progress.mjs";
import { runPinnedNode } from "../support/run.mjs";
import { setup } from "../support/setup.mjs";

/** `npm run simulate:revocation [-- FLAGS]`: searches for histories in which revoked access returns. */
await main(async () => {
  parseFlags(SIMULATE_REVOCATION);
  await setup({ build: false });
  return runPinnedNode(["--conditions=arctic-source", "test/revocation/main.ts", ...process.argv.slice(2)]);
});
