import { setTimeout as sleep } from "node:timers/promises";
import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { createRandom, type Random } from "@arctic/testkit/base/random.ts";
import { countPackets } from "@arctic/testkit/hosts/packet-counter.ts";
import { startTwoUplinks, type Uplink } from "@arctic/testkit/hosts/two-uplinks.ts";
import type { World } from "@arctic/testkit/hosts/world.ts";
import { type LeakProbe, probeFor } from "@arctic/testkit/traffic/leak-probe.ts";
import { underFlows } from "./outage.ts";

export interface Cuts {
  readonly cuts: number;
  readonly flows: number;
  readonly seed: number;
}

const LINES = [
  { roundTripMs: 20, lossPercent: 0, downMbit: 50, upMbit: 50, queueMs: 50 },
  { roundTripMs: 60, lossPercent: 0, downMbit: 30, upMbit: 30, queueMs: 50 },
] as const;
const KINDS = ["both", "up", "down", "cable"] as const;
/** Cuts, and the gaps between them, range from too short to detect to long enough to trigger every reaction. */
const CUT_MS = [30, 5_000] as const;
const BETWEEN_MS = [200, 5_000] as const;

/** Cuts two uplinks independently, so that some cuts overlap. Returns one line for each finding. */
export async function cutUplinks({ cuts, flows, seed }: Cuts, progress: (text: string) => void): Promise<string[]> {
  const random = createRandom(seed);
  const { pair, lines, destroy } = await startTwoUplinks(LINES);
  let done = 0;
  const cutOften = async (line: Uplink, times: number, own: Random): Promise<void> => {
    for (let cut = 0; cut < times; cut += 1) {
      await cutOnce(line, own);
      done += 1;
      progress(`\r${done} of ${cuts} cuts `);
    }
  };
  const happen = async (): Promise<void> => {
    await Promise.all(lines.map((line, at) => cutOften(line, Math.floor((cuts + 1 - at) / 2), random.fork())));
    progress("\n");
  };
  return withCleanup(destroy, async () => {
    const probe = await watchUplinks(pair.world);
    const findings = await underFlows(pair, [{ name: "cuts of two uplinks", happen }], flows, progress);
    const leaked = await probe.leaked();
    if (leaked > 0) findings.push(`${leaked} packets crossed an uplink in the clear`);
    if ((await probe.tried()) < cuts) findings.push("the client sent less than one request for each cut");
    return findings;
  });
}

async function cutOnce(line: Uplink, random: Random): Promise<void> {
  const kind = random.pick(KINDS) ?? "both";
  // The durations are uniformly distributed on a logarithmic scale.
  const wait = ([least, most]: readonly [number, number]) => sleep(least * (most / least) ** random.next());
  await wait(BETWEEN_MS);
  if (kind === "cable") await line.plug(false);
  else line.change({ cut: kind });
  await wait(CUT_MS);
  if (kind === "cable") await line.plug(true);
  else line.change({});
}

/** Both hosts have default routes, which would carry any packet that a data plane leaks. */
async function watchUplinks(world: World): Promise<LeakProbe> {
  const clear = ['oifname "wan*" ip daddr 10.71.0.0/16', 'oifname "wan*" ip saddr 10.71.0.0/16'];
  return probeFor(world, [await countPackets(world, "a", clear), await countPackets(world, "b", clear)]);
}
