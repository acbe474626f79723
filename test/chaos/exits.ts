import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { createRandom } from "@arctic/testkit/base/random.ts";
import { SILENCE, startTwoExits, type TwoExits } from "@arctic/testkit/dataplanes/two-exits.ts";
import type { Attempt } from "./new-connections.ts";
import type { ChaosOptions } from "./options.ts";

const CONNECTIONS = fileURLToPath(new URL("./new-connections.ts", import.meta.url));
const SERVER = "10.71.9.2";
const PORT = 9_000;
/** After this time every new connection must work and be as fast as before. */
const MOVED_MS = 1_000;
const SLOW_MS = 500;
/** An exit that returns is used again after three seconds. */
const BACK_MS = 6_000;
const QUIET_MS = 10_000;
const MAX_PROBE_BYTES_PER_SECOND = 1_000;

/** Silences one of two exits at random moments, as if it had lost power. Returns one line for each finding. */
export async function silenceExits({ kills, seed }: ChaosOptions, progress: (text: string) => void): Promise<string[]> {
  const { next } = createRandom(seed);
  const exits = await startTwoExits();
  const findings: string[] = [];
  await withCleanup(exits.destroy, async () => {
    await exits.apply({ priority: 10 }, {});
    await sleep(BACK_MS);
    const rate = await probeBytesPerSecond(exits);
    progress(`${rate} bytes a second to an exit without traffic\n`);
    if (rate > MAX_PROBE_BYTES_PER_SECOND) findings.push(`${rate} bytes a second go to an exit without traffic`);
    for (let death = 1; death <= kills; death += 1) {
      const movedMs = await oneDeath(exits, next);
      progress(`death ${death} of ${kills}: new connections have moved after ${movedMs} ms\n`);
      if (movedMs > MOVED_MS) findings.push(`death ${death}: new connections moved only after ${movedMs} ms`);
    }
  });
  return findings;
}

async function probeBytesPerSecond({ world }: TwoExits): Promise<number> {
  const sent = async (): Promise<number> =>
    Number(await world.inside("a", "cat", "/sys/class/net/wan0/statistics/tx_bytes"));
  const before = await sent();
  await sleep(QUIET_MS);
  return Math.round(((await sent()) - before) / (QUIET_MS / 1000));
}

/** Returns the time from the exit's failure to the start of the last connection that failed or was slow. */
async function oneDeath({ world }: TwoExits, random: () => number): Promise<number> {
  const client = world.start("client", process.execPath, "--no-warnings", CONNECTIONS, SERVER, String(PORT));
  await client.waitFor(/connecting/);
  await sleep(1_000 + random() * 1_000);
  await world.inside("b", "nft", SILENCE);
  const diedAt = Date.now();
  await sleep(3_000);
  client.process.stdin?.write("\n");
  const text = await client.waitFor(/attempts .*\n/);
  await world.inside("b", "nft", "delete table inet silence");
  await sleep(BACK_MS);
  const attempts: Attempt[] = JSON.parse(/attempts (.*)\n/.exec(text)?.[1] ?? "[]");
  const troubled = attempts.filter(({ exit, ms }) => exit === undefined || ms > SLOW_MS);
  return Math.max(0, ...troubled.map(({ at }) => at - diedAt));
}
