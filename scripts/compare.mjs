import { gatewayPackages } from "./support/debian.mjs";
import { main } from "./support/progress.mjs";
import { runPinnedNode } from "./support/run.mjs";
import { setup } from "./support/setup.mjs";
import { withTestFolder } from "./support/test-folder.mjs";

/**
 * `npm run compare`: joins sites by plain routers and by Arctic, on many kinds of gateways, and compares them. With `reports` as its
 * first word, it compares Arctic's reports with seeded faults.
 */
await main(async () => {
  await setup({ debian: process.getuid?.() === 0 ? gatewayPackages : [] });
  const words = process.argv.slice(2);
  const folder = ["reports"].includes(words[0]) ? words.shift() : "gateway";
  return withTestFolder(() => runPinnedNode(["--conditions=arctic-source", `test/system/${folder}/main.ts`, ...words]));
});
