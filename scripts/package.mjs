import { PACKAGE, parseFlags } from "./support/arguments.mjs";
import { main } from "./support/progress.mjs";
import { runPinnedNode } from "./support/run.mjs";
import { setup } from "./support/setup.mjs";

/** `npm run package`: packages for hosts, in `build/packages`. */
await main(async () => {
  parseFlags(PACKAGE);
  await setup({ debian: ["dpkg", "rpm"] });
  return runPinnedNode(["packaging/main.ts", ...process.argv.slice(2)]);
});
