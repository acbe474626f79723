import { trafficPackages } from "../support/debian.mjs";
import { Failure, main } from "../support/progress.mjs";
import { withBuiltRelease } from "../support/release.mjs";
import { runPinnedNode } from "../support/run.mjs";
import { setup } from "../support/setup.mjs";

/**
 * `npm run upgrade [-- --from COMMIT|FOLDER] [--first HOST]`: upgrades a cluster of the last release to this checkout, host by
 * host, under traffic.
 */
await main(async () => {
  if (process.getuid?.() !== 0) throw new Failure("The upgrade test needs network namespaces: run it as root.");
  await setup({ debian: trafficPackages, types: false });
  const args = await withBuiltRelease(process.argv.slice(2));
  process.env.ARCTIC_TEST_BUILT = "1";
  return runPinnedNode(["--conditions=arctic-source", "test/upgrade/main.ts", ...args]);
});
