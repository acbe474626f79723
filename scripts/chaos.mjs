import { trafficPackages } from "./support/debian.mjs";
import { pinned } from "./support/run.mjs";
import { main } from "./support/say.mjs";
import { setup } from "./support/setup.mjs";

/** `npm run chaos`: kills processes at random moments, or cuts the path between two hosts, on a real kernel. */
await main(async () => {
  await setup({ debian: process.getuid?.() === 0 ? trafficPackages : [] });
  return pinned(["--conditions=arctic-source", "test/chaos/main.ts", ...process.argv.slice(2)]);
});
