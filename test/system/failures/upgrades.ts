/**
 * Replaces a gateway's data plane while a client opens connections. A restart may delay a connection, but no
 * connection may fail. Routers have no restart to compare with.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { arcticGateways } from "@arctic/testkit/sites/gateways.ts";
import { allOrThrow, inParallel } from "@arctic/testkit/sites/jobs.ts";
import { emulateUplink, GATEWAYS, type Gateway, type Sites, shell, wireUp } from "@arctic/testkit/sites/sites.ts";
import { Pair } from "./pair.ts";
import type { Options } from "./run.ts";

/**
 * - `direct`: each gateway can dial the other.
 * - `long`: the same, over a long path, so that some clients wait for the exit while the new workers take over.
 * - `drops`, `rejects`: a NAT router ignores or refuses each dial to the other gateway, which is a branch.
 * - `slow`: like `rejects`, and the branch's dials get through only some seconds after the restart. A hub with hundreds
 *   of branches answers that late.
 */
const PATHS = ["direct", "long", "drops", "rejects", "slow"] as const;

export interface Upgrade {
  readonly name: string;
  readonly hub: Gateway;
  readonly path: (typeof PATHS)[number];
}

export interface UpgradeResult {
  readonly name: string;
  readonly faults: readonly string[];
  readonly notes: readonly string[];
  readonly logs: readonly string[];
}

export const UPGRADES: readonly Upgrade[] = GATEWAYS.flatMap((hub) =>
  PATHS.map((path) => ({ name: `upgrades/${hub}/${path}`, hub, path })),
);

/** Longer than a client waits for a link before its entry may refuse it. */
const SLOW_S = 7;
/** Longer than an idle retired worker lives. */
const SETTLE_S = 7;
const LONG_LINE = { roundTripMs: 200, lossPercent: 0, downMbit: 100, upMbit: 100, queueMs: 50 };
const SYN = "tcp flags syn / syn,ack";

export async function playUpgrades(
  upgrades: readonly Upgrade[],
  { jobs, checkout }: Pick<Options, "jobs" | "checkout">,
  onResult: (result: UpgradeResult) => void,
): Promise<void> {
  await inParallel(upgrades, jobs, async (upgrade, newSites) => {
    onResult(await play(upgrade, await newSites(1, ["line"]), checkout));
  });
}

async function play({ name, hub, path }: Upgrade, sites: Sites, checkout: string | undefined): Promise<UpgradeResult> {
  const cluster = arcticGateways(sites, checkout);
  const pair = new Pair(sites, 0);
  const nft = (command: string): Promise<string> => shell(sites, "wire", `nft '${command}'`);
  const addChain = (chain: string, rule: string): Promise<string> =>
    nft(`add chain ip isp ${chain} { type filter hook forward priority 0; }; add rule ip isp ${chain} ${rule}`);
  try {
    await wireUp(sites, 1);
    if (path === "long") await emulateUplink(sites, LONG_LINE);
    await allOrThrow([pair.startEndpoint(pair.client), pair.startEndpoint(pair.server), cluster.form()]);
    await nft("add table ip isp; add counter ip isp futile");
    const verdict = path === "drops" ? "drop" : "reject with tcp reset";
    if (path !== "direct" && path !== "long")
      await addChain("branch", `iifname wan-${hub} ${SYN} counter name futile ${verdict}`);
    await cluster.allowAll();
    await pair.command("open");

    pair.send("churn");
    await nft("reset counter ip isp futile");
    if (path === "slow") await addChain("slow", `oifname wan-${hub} ${SYN} drop`);
    await cluster.restartDataplane(hub);
    if (path === "slow") await sleep(SLOW_S * 1000).then(() => nft("flush chain ip isp slow"));
    await sleep(SETTLE_S * 1000);
    const observedBeforeFinish = pair.observations().filter(({ state }) => state !== "churning");
    pair.send("finish");
    await pair.untilDone("churn");

    const visits = pair.observations().filter(({ state }) => state === "churning");
    const { delayed = [], ...failed } = Object.groupBy(visits, ({ outcome }) => outcome);
    const faults = [
      ...observedBeforeFinish.map(({ state, observer, outcome }) => `${state}, ${observer}: ${outcome}`),
      ...Object.entries(failed).map(([outcome, all]) => `${all?.length} new connections: ${outcome}`),
    ];
    const futile = /packets (\d+)/.exec(await nft("list counter ip isp futile"))?.[1];
    const notes = [`${delayed.length} connections were delayed, and the hub sent ${futile} SYNs in vain`];
    return { name, faults, notes, logs: cluster.logs() };
  } catch (error) {
    return { name, faults: [`could not be played: ${(error as Error).message}`], notes: [], logs: cluster.logs() };
  }
}
