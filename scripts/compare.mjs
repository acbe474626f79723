import { COMPARE, parseFlags } from "./support/arguments.mjs";
import { failurePackages, gatewayPackages, trafficPackages } from "./support/debian.mjs";
import { main } from "./support/progress.mjs";
import { useRelease } from "./support/release.mjs";
import { runPinnedNode } from "./support/run.mjs";
import { setup } from "./support/setup.mjs";
import { withTestFolder } from "./support/test-folder.mjs";

/** `npm run compare`: joins sites through plain routers and through Arctic, and compares the results. The first word chooses what to compare. */
await main(async () => {
  const words = process.argv.slice(2);
  const folder = Object.hasOwn(COMPARE, words[0]) ? words.shift() : "gateway";
  const { from } = parseFlags(COMPARE[folder], words).values;
  await setup({ debian: process.getuid?.() === 0 ? packagesOf(folder, words) : [] });
  delete process.env.ARCTIC_RELEASE_CHECKOUT;
  if (from !== undefined) await useRelease(from);
  return withTestFolder(() => runPinnedNode(["--conditions=arctic-source", `test/system/${folder}/main.ts`, ...words]));
});

function packagesOf(folder, words) {
  if (folder === "pages") return ["chromium"];
  if (folder === "reports") return [...gatewayPackages, "chromium"];
  if (folder === "sockets") return [...trafficPackages, "python3"];
  if (folder !== "failures") return gatewayPackages;
  return words.includes("--no-programs") ? [...trafficPackages, "python3"] : failurePackages;
}
