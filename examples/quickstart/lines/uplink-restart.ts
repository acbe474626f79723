import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { within } from "../cluster.ts";
import { run as runCommand } from "../host/command.ts";
import { addresses, restartUplink, type World } from "../host/world.ts";
import type { Run } from "../run.ts";
import { poll } from "../state.ts";
import { download, type Transfer, tcpPort } from "../traffic.ts";

/** Restarts the interface of the uplink at the server's site during a download. */

/** More than all buffers between the server and the client hold. */
export const restartBytes = 100_000_000;
const downMs = 2_000;

/** Throws if the download ends before the interface is back, or if its bytes differ from what the server sent. */
export async function downloadAcrossRestart(run: Run, world: World): Promise<Transfer> {
  const fullSpeedFile = join(run.directory, "uplink-is-down");
  let hasEnded = false;
  let hadEnded = false;
  const restart = async () => {
    await poll(30_000, async () =>
      hasEnded || (await isReceiving(world)) ? undefined : "the download has not started",
    );
    await restartUplink(world, "gamma", async () => {
      writeFileSync(fullSpeedFile, "");
      await sleep(downMs, undefined, { signal: run.signal });
      hadEnded = hasEnded;
    });
  };
  const downloading = download(run, world, addresses.server, restartBytes, fullSpeedFile).finally(() => {
    hasEnded = true;
  });
  // Wait for both, so that the interface is up for the next check even if the download fails.
  const [downloaded, restarted] = await Promise.allSettled([downloading, restart()]);
  if (downloaded.status === "rejected") throw downloaded.reason;
  if (restarted.status === "rejected") throw restarted.reason;
  if (hadEnded) throw new Error("the download ended before the interface was back, which proves nothing");
  const { amount, rate, proof } = downloaded.value;
  return { amount, rate, proof: `down for ${downMs / 1000} s; ${proof}` };
}

/** Whether the client has a connection to the server that has received at least a megabyte. */
async function isReceiving(world: World): Promise<boolean> {
  const argv = ["ss", "-Htni", "state", "established", "dport", tcpPort];
  return /bytes_received:\d{7}/.test(await runCommand(within(world.namespaceByPlace.client, argv)));
}
