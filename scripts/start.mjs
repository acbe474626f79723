import { trafficPackages } from "./support/debian.mjs";
import { pinned } from "./support/run.mjs";
import { main } from "./support/say.mjs";
import { setup } from "./support/setup.mjs";

/** `npm start [-- --once]`: runs the quickstart, with traffic if this machine allows it. */
await main(async () => {
  await setup({ debian: trafficPackages });
  return pinned(["--conditions=arctic-source", "examples/quickstart/main.ts", ...process.argv.slice(2)]);
});
