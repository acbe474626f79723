import { CHAOS, chaosOf, parseFlags } from "./support/arguments.mjs";
import { trafficPackages } from "./support/debian.mjs";
import { main } from "./support/progress.mjs";
import { runPinnedNode } from "./support/run.mjs";
import { setup } from "./support/setup.mjs";

/** `npm run chaos`: kills processes at random moments, or cuts the path between two hosts, on a real kernel. */
await main(async () => {
  chaosOf(parseFlags(CHAOS).positionals);
  await setup({ debian: process.getuid?.() === 0 ? trafficPackages : [] });
  process.env.ARCTIC_TEST_BUILT = "1";
  return runPinnedNode(["--conditions=arctic-source", "test/chaos/main.ts", ...process.argv.slice(2)]);
});
