import { testPackages } from "./support/debian.mjs";
import { main } from "./support/progress.mjs";
import { runPinnedNode } from "./support/run.mjs";
import { setup } from "./support/setup.mjs";

/** `npm run compare`: joins sites by plain routers and by Arctic, on many kinds of gateways, and compares them. */
await main(async () => {
  await setup({ debian: process.getuid?.() === 0 ? testPackages : [] });
  process.env.ARCTIC_TEST_BUILT = "1";
  return runPinnedNode(["--conditions=arctic-source", "test/system/gateway/main.ts", ...process.argv.slice(2)]);
});
