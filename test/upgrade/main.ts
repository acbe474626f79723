import { chmod, cp, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { choiceFlag, parseFlags } from "@arctic/testkit/base/flags.ts";
import { releaseCheckout } from "@arctic/testkit/base/programs.ts";
import { UPGRADE } from "@arctic/testkit/commands/searches.ts";
import { makeBackbone } from "@arctic/testkit/hosts/backbone.ts";
import { Checks } from "./checks.ts";
import { LANS } from "./lans.ts";
import { LAPTOPS } from "./laptop.ts";
import { clusterIn } from "./released-cluster.ts";
import { upgradeCluster } from "./upgrade.ts";

/**
 * Upgrades a cluster twice: once starting with the entry, and once with the exit. `--first HOST` runs
 * only one of the two.
 */

const LAST_LINES = 20;

const { values } = parseFlags(UPGRADE);
const checks = new Checks();
let failed = 0;

for (const first of choiceFlag("first", values.first, UPGRADE.options.first.choices)) {
  const folder = await mkdtemp(join(tmpdir(), "arctic-upgrade-"));
  const world = await makeBackbone([...LANS.map(({ name }) => name), ...LAPTOPS]);
  const programs = clusterIn(world);
  const close = (): Promise<void> => world.destroy().finally(() => rm(folder, { recursive: true, force: true }));
  await withCleanup(close, async () => {
    // Like a package, the copy is world-readable, because the workers run as another user.
    const release = join(folder, "release");
    await chmod(folder, 0o711);
    await cp(releaseCheckout(), release, { recursive: true, verbatimSymlinks: true });
    await upgradeCluster(world, programs, checks, release, first).catch((error: unknown) => {
      failed += 1;
      console.log(error);
      const linesByHost = Map.groupBy(programs.logs(), (line) => line.split(":", 1)[0]);
      for (const lines of linesByHost.values()) console.log(lines.slice(-LAST_LINES).join("\n"));
    });
  });
}

console.log(`${checks.passed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
