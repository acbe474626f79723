import { fileURLToPath } from "node:url";
import type { World } from "../../packages/dataplane/test/system/support/world.ts";

/** A long and lossy path between the links `left` and `right` of a network namespace. */
export interface LongPath {
  readonly madeBy: "netem" | "an emulator";
  set(properties: PathProperties): Promise<void>;
}

export interface PathProperties {
  readonly roundTripMs: number;
  /** In each direction. */
  readonly lossPercent: number;
  readonly rateMbit: number;
}

const EMULATOR = fileURLToPath(new URL("../../examples/quickstart/programs/distance.ts", import.meta.url));
/** The router's queue, as long as the emulator's. */
const QUEUE_MS = 100;
const PACKET_BITS = 1500 * 8;
const ENDS = ["left", "right"];

/** Joins the two links by the kernel's netem (tc-netem(8)), or by a process if the kernel has none. */
export async function openLongPath(world: World, namespace: string): Promise<LongPath> {
  const within = ["ip", "netns", "exec", namespace];
  const run = (line: string) => world.inside("a", ...within, ...line.split(" "));
  const hasNetem = await run("tc qdisc add dev left root netem").then(
    () => true,
    () => false,
  );
  if (!hasNetem) {
    // With real-time priority: late packets would make the path worse than it should be.
    const emulator = world.start("a", ...within, "chrt", "--rr", "10", process.execPath, EMULATOR, ...ENDS);
    await emulator.waitFor(/ready/);
    return {
      madeBy: "an emulator",
      async set({ roundTripMs, lossPercent, rateMbit }) {
        emulator.process.stdin?.write(`${roundTripMs / 2} ${lossPercent} ${rateMbit}\n`);
      },
    };
  }
  await run("ip link add path up type bridge");
  for (const end of ENDS) await run(`ip link set ${end} master path`);
  // Otherwise netem would drop batches of up to 64 kB as one packet.
  for (const host of ["a", "b"] as const) await world.inside(host, "ip", "link", "set", "wan0", "gso_max_segs", "1");
  return {
    madeBy: "netem",
    async set({ roundTripMs, lossPercent, rateMbit }) {
      // The limit also counts the packets that are only delayed.
      const limit = Math.ceil(((roundTripMs / 2 + QUEUE_MS) * rateMbit * 1000) / PACKET_BITS);
      const netem = `delay ${roundTripMs / 2}ms loss ${lossPercent}% rate ${rateMbit}mbit limit ${limit}`;
      for (const end of ENDS) await run(`tc qdisc replace dev ${end} root netem ${netem}`);
    },
  };
}
