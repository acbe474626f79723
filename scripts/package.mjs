import { pinned } from "./support/run.mjs";
import { main } from "./support/say.mjs";
import { setup } from "./support/setup.mjs";

/** `npm run package [-- --arch x64|arm64] [--format deb|rpm|tar]`: packages for hosts, in `build/packages`. */
await main(async () => {
  await setup({ debian: ["dpkg", "rpm"] });
  return pinned(["packaging/main.ts", ...process.argv.slice(2)]);
});
