import { main } from "./support/progress.mjs";
import { runPinnedNode } from "./support/run.mjs";
import { setup } from "./support/setup.mjs";

/** `npm run package [-- --arch x64|arm64] [--format deb|rpm|tar]`: packages for hosts, in `build/packages`. */
await main(async () => {
  await setup({ debian: ["dpkg", "rpm"] });
  return runPinnedNode(["packaging/main.ts", ...process.argv.slice(2)]);
});
