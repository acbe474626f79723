import { chmod, cp, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { releaseCheckout } from "@arctic/testkit/base/programs.ts";
import { closeRun, openRun } from "../../examples/quickstart/run.ts";
import { printLogs } from "../../examples/quickstart/summary.ts";
import { Checks, Stopped } from "../../examples/quickstart/view/result.ts";
import { Screen } from "../../examples/quickstart/view/screen.ts";
import { upgradeCluster } from "./upgrade.ts";

/**
 * Upgrades a cluster twice: once starting with the entry, and once with the exit. `--first HOST` runs
 * only one of the two.
 */

const { values } = parseArgs({ options: { first: { type: "string", multiple: true, default: ["alpha", "gamma"] } } });
const results: boolean[] = [];

for (const first of values.first) {
  const folder = await mkdtemp(join(tmpdir(), "arctic-upgrade-"));
  const run = await openRun(join(folder, "run"), new Screen(process.stdout), new AbortController().signal);
  const checks = new Checks(run.screen, run.signal);
  const close = (): Promise<void> => closeRun(run).finally(() => rm(folder, { recursive: true, force: true }));
  await withCleanup(close, async () => {
    // Like a package, the copy is world-readable. Otherwise 0.2 workers run as root, and the upgrade
    // resets their flows.
    const release = join(folder, "release");
    await chmod(folder, 0o711);
    await cp(releaseCheckout(), release, { recursive: true, verbatimSymlinks: true });
    await upgradeCluster(run, checks, release, first).catch((error: unknown) => {
      if (!(error instanceof Stopped)) throw error;
      printLogs(run, checks);
    });
  });
  results.push(...checks.all.map(({ ok }) => ok));
}

const failed = results.filter((ok) => !ok).length;
process.stdout.write(`${results.length - failed} passed, ${failed} failed\n`);
process.exitCode = failed === 0 ? 0 : 1;
