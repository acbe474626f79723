import { pinned } from "./support/run.mjs";
import { main } from "./support/say.mjs";
import { setup } from "./support/setup.mjs";

/** `npm run soak [-- FLAGS]`: runs real agents under load, and disconnects and kills them at random. */
await main(async () => {
  await setup({ build: false });
  return pinned([
    "--conditions=arctic-source",
    "--disable-warning=ExperimentalWarning",
    "test/soak/main.ts",
    ...process.argv.slice(2),
  ]);
});
