import { readOptions } from "./support/arguments.mjs";
import { canCreateNetwork, trafficPackages } from "./support/debian.mjs";
import { main } from "./support/progress.mjs";
import { runPinnedNode } from "./support/run.mjs";
import { setup } from "./support/setup.mjs";

/** `npm start [-- --once]`: runs the quickstart, with traffic if this machine allows it. */
await main(async () => {
  const wantsTraffic = !readOptions().controlPlane;
  const hasTraffic = wantsTraffic && ((await canCreateNetwork()) || (await canCreateNetwork("--map-root-user")));
  await setup({ debian: hasTraffic ? trafficPackages : [] });
  return runPinnedNode(["--conditions=arctic-source", "examples/quickstart/main.ts", ...process.argv.slice(2)]);
});
