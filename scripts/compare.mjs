import { failurePackages, gatewayPackages, trafficPackages } from "./support/debian.mjs";
import { main } from "./support/progress.mjs";
import { withBuiltRelease } from "./support/release.mjs";
import { runPinnedNode } from "./support/run.mjs";
import { setup } from "./support/setup.mjs";
import { withTestFolder } from "./support/test-folder.mjs";

/**
 * `npm run compare`: joins sites through plain routers and through Arctic, on many kinds of gateways, and compares the
 * results. With `failures` as the first argument, it compares how applications experience failures. With `reports`, it
 * compares Arctic's reports with seeded faults. With `sockets`, it compares how connections open and end. With
 * `imports`, it compares imported WireGuard servers with their originals. With `layouts`, it checks that every machine
 * of the sites that people have is served alike. With `names`, it compares a site's DNS answers with those before Arctic.
 * With `pages`, it compares dashboard pages that stay open with fresh loads.
 */
await main(async () => {
  const words = process.argv.slice(2);
  const folder = ["failures", "imports", "layouts", "names", "pages", "reports", "sockets"].includes(words[0])
    ? words.shift()
    : "gateway";
  await setup({ debian: process.getuid?.() === 0 ? packagesOf(folder, words) : [] });
  delete process.env.ARCTIC_RELEASE_CHECKOUT;
  const takesRelease = ["failures", "sockets"].includes(folder) && words.includes("--from");
  const args = takesRelease ? await withBuiltRelease(words) : words;
  return withTestFolder(() => runPinnedNode(["--conditions=arctic-source", `test/system/${folder}/main.ts`, ...args]));
});

function packagesOf(folder, words) {
  if (folder === "pages") return ["chromium"];
  if (folder === "reports") return [...gatewayPackages, "chromium"];
  if (folder === "sockets") return [...trafficPackages, "python3"];
  if (folder !== "failures") return gatewayPackages;
  return words.includes("--no-programs") ? [...trafficPackages, "python3"] : failurePackages;
}
