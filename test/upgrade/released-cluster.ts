import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Arctic, HostSpec } from "../../examples/quickstart/cluster.ts";
import { hosts } from "../../examples/quickstart/host/world.ts";
import type { Run } from "../../examples/quickstart/run.ts";
import { waitUntilActive, waitUntilConverged } from "../../examples/quickstart/state.ts";
import { startHosts } from "../../examples/quickstart/steps.ts";
import type { Checks } from "../../examples/quickstart/view/result.ts";

/** Forms a cluster with a license and a compose file, because every release can do that. */

const COMPOSE_FILE = fileURLToPath(new URL("./services.yaml", import.meta.url));
const LIMIT_MS = 120_000;

export const licenseRootsOf = (run: Run): string => join(run.directory, "roots.json");

export async function formCluster(run: Run, checks: Checks, specs: readonly HostSpec[], arctic: Arctic): Promise<void> {
  const key = join(run.directory, "root.key");
  const license = join(run.directory, "license.json");
  await arctic.text("license", "keygen", "--out", key, "--roots", licenseRootsOf(run));
  const limits = ["--max-nodes", "3", "--max-services", "10", "--expires", "60d"];
  await arctic.text("license", "issue", "--key", key, ...limits, "--out", license);
  await startHosts(run, checks, specs);
  await checks.need("the release forms a cluster with two services", [], async () => {
    await arctic.text("compose", "apply", "-f", COMPOSE_FILE, "--license-file", license, "--save-config", "--yes");
    await waitUntilSettled(arctic);
    return undefined;
  });
}

/** Waits until all peers have the same state, and both services are active at both ends. */
export async function waitUntilSettled(arctic: Arctic): Promise<void> {
  await waitUntilConverged(arctic, hosts, LIMIT_MS);
  await waitUntilActive(arctic, ["server-lan", "own-address"], ["alpha", "gamma"], LIMIT_MS);
}
