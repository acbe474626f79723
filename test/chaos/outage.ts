import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { type Pair, startCarryingPair } from "@arctic/testkit/dataplanes/pair.ts";
import type { Totals } from "./steady-flows.ts";

/** A fault that hits two hosts while TCP flows between them are busy. No flow may end or lose a byte. */
export interface Outage {
  readonly name: string;
  readonly happen: (pair: Pair) => Promise<void>;
}

const FLOWS = fileURLToPath(new URL("./steady-flows.ts", import.meta.url));
const PORT = 9_700;
const SERVER = "10.71.3.2";
/** How long traffic runs before the first outage, and after each outage. */
const STEADY_MS = 5_000;
const DROP_ALL = "table inet cut { chain cut { type filter hook prerouting priority raw; iifname wan0 drop; }; }";
const HOSTS = ["a", "b"] as const;

/** The path between the hosts drops all packets. */
export const cutPath = (seconds: number): Outage => ({
  name: `a cut of ${seconds} s`,
  happen: async ({ world }) => {
    for (const host of HOSTS) await world.inside(host, "nft", DROP_ALL);
    await sleep(seconds * 1000);
    for (const host of HOSTS) await world.inside(host, "nft", "delete table inet cut");
  },
});

/** Both data planes stop and restart, one after the other, as in an upgrade. */
export const restartDataplanes: Outage = {
  name: "a restart of both data planes",
  happen: async (pair) => {
    for (const host of HOSTS) {
      await pair.process(host).end("SIGKILL");
      await pair.restart(host);
      await pair.active(host);
      await sleep(STEADY_MS);
    }
  },
};

/** Returns one line for each finding. */
export async function runOutages(
  outages: readonly Outage[],
  flows: number,
  progress: (text: string) => void,
): Promise<string[]> {
  const pair = await startCarryingPair();
  return withCleanup(pair.destroy, () => underFlows(pair, outages, flows, progress));
}

/** Applies the outages to a pair of hosts that carries the routed service. Returns one line for each finding. */
export async function underFlows(
  pair: Pair,
  outages: readonly Outage[],
  flows: number,
  progress: (text: string) => void,
): Promise<string[]> {
  const program = (host: "client" | "server", ...args: string[]) =>
    pair.world.start(host, process.execPath, "--no-warnings", FLOWS, ...args);
  const findings: string[] = [];
  await program("server", "serve", String(PORT)).waitFor(/listening/);
  for (const { name, happen } of outages) {
    progress(`${flows} flows, ${name}\n`);
    const holder = program("client", "hold", SERVER, String(PORT), String(flows));
    await holder.waitFor(/holding/, 60_000);
    await sleep(STEADY_MS);
    await happen(pair);
    await sleep(STEADY_MS);
    holder.process.stdin?.write("\n");
    const text = await holder.waitFor(/totals .*\n/, 120_000);
    const totals: Totals = JSON.parse(/totals (.*)\n/.exec(text)?.[1] ?? "");
    for (const [what, count] of Object.entries(totals))
      if (count > 0) findings.push(`${name}: ${count} of ${flows} flows ${what}`);
  }
  return findings;
}
