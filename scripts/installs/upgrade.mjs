import { parseFlags, UPGRADE } from "../support/arguments.mjs";
import { trafficPackages } from "../support/debian.mjs";
import { Failure, main } from "../support/progress.mjs";
import { useRelease } from "../support/release.mjs";
import { runPinnedNode } from "../support/run.mjs";
import { setup } from "../support/setup.mjs";

/** `npm run upgrade`: upgrades a cluster of the last release to this checkout, host by host, under traffic. */
await main(async () => {
  const { from } = parseFlags(UPGRADE).values;
  if (process.getuid?.() !== 0) throw new Failure("The upgrade test needs network namespaces: run it as root.");
  await setup({ debian: trafficPackages, types: false });
  await useRelease(from);
  process.env.ARCTIC_TEST_BUILT = "1";
  return runPinnedNode(["--conditions=arctic-source", "test/upgrade/main.ts", ...process.argv.slice(2)]);
});
