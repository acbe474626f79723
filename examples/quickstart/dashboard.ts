import { once } from "node:events";
import { existsSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Arctic } from "./cluster.ts";
import { startProcess } from "./host/processes.ts";
import { addresses, type World } from "./host/world.ts";
import { checkout, logPath, type Run } from "./run.ts";
import { poll } from "./state.ts";
import { download } from "./traffic.ts";

/**
 * Makes alpha's dashboard reachable from this machine's browser, although alpha is in a separate network. Returns a
 * link that signs in one browser.
 */
export async function openDashboard(run: Run, arctic: Arctic, world: World): Promise<string> {
  const socketPath = join(run.directory, "port-forward.sock");
  const program = join(checkout, "examples/quickstart/programs/port-forward.ts");
  const argv = [process.execPath, program, socketPath, addresses.alpha, "8080"];
  const namespace = world.namespaceByPlace.alpha;
  run.processes.push(
    startProcess(run.inventory, { name: "port-forward", namespace, argv, logPath: logPath(run, "port-forward") }),
  );
  await poll(10_000, async () =>
    existsSync(socketPath) ? undefined : "the port forward to the dashboard has not started",
  );
  const server = createServer({ allowHalfOpen: true }, (near) => {
    const far = connect({ path: socketPath, allowHalfOpen: true });
    near.on("error", () => far.destroy()).pipe(far);
    far.on("error", () => near.destroy()).pipe(near);
  });
  server.listen(0, "127.0.0.1").unref();
  await once(server, "listening");
  const { url } = (await arctic.json("dashboard", "--url", `https://${addresses.alpha}:8080`)) as { url: string };
  const link = new URL(url);
  link.host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return link.href;
}

const PAUSE_MS = 2_000;

/** Makes the client download from time to time, so that the dashboard has traffic to show. */
export async function keepBusy(run: Run, world: World): Promise<void> {
  while (!run.signal.aborted) {
    await download(run, world, addresses.server, 2_000_000).catch(() => {});
    await sleep(PAUSE_MS, undefined, { signal: run.signal }).catch(() => {});
  }
}
