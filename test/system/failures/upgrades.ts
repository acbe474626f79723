/**
 * Replaces a gateway's data plane while a client opens connections. A restart may delay a connection, but no
 * connection may fail. Routers have no restart to compare with.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { poll } from "@arctic/testkit/base/poll.ts";
import { arcticGateways, type Cluster } from "@arctic/testkit/sites/gateways.ts";
import { allOrThrow, inParallel } from "@arctic/testkit/sites/jobs.ts";
import { emulateUplink, GATEWAYS, type Gateway, LANS, type Sites, shell, wireUp } from "@arctic/testkit/sites/sites.ts";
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

/**
 * Only the clients' gateway is replaced in these cases.
 * - `own-address`: like `long`, and the client's router is a service's own address. No route matches its connections.
 * - `silent-server`: the server answers no SYN for a while, and the restart begins halfway through that time.
 * - `unproxied`: the connections take the tunnel, which is down during the restart if it runs in userspace.
 */
const AT_ENTRY = ["own-address", "silent-server", "unproxied"] as const;

export interface Upgrade {
  readonly name: string;
  readonly hub: Gateway;
  readonly path: (typeof PATHS | typeof AT_ENTRY)[number];
}

export interface UpgradeResult {
  readonly name: string;
  readonly faults: readonly string[];
  readonly notes: readonly string[];
  readonly logs: readonly string[];
}

export const UPGRADES: readonly Upgrade[] = GATEWAYS.flatMap((hub) =>
  [...PATHS, ...(hub === "entry" ? AT_ENTRY : [])].map((path) => ({ name: `upgrades/${hub}/${path}`, hub, path })),
);

/** Longer than a client waits for a link before its entry may refuse it. */
const SLOW_S = 7;
/** Longer than an idle retired worker lives. */
const SETTLE_S = 7;
/** Long enough that a waiting client's SYNs are several seconds apart. */
const SILENT_S = 14;
/** Longer than an entry accepts clients at once because their server has just answered. */
const EVIDENCE_S = 2;
const SERVICE_ADDRESS = `${LANS.entry}.200`;
const LONG_LINE = { roundTripMs: 200, lossPercent: 0, downMbit: 100, upMbit: 100, queueMs: 50 };
const SYN = "tcp flags syn / syn,ack";
const SILENCE = `table ip silence { chain input { type filter hook input priority 0; ${SYN} drop; }; }`;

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
    if (path === "long" || path === "own-address") await emulateUplink(sites, LONG_LINE);
    await allOrThrow([pair.startEndpoint(pair.client), pair.startEndpoint(pair.server), cluster.form()]);
    await nft("add table ip isp; add counter ip isp futile");
    const verdict = path === "drops" ? "drop" : "reject with tcp reset";
    if (path === "drops" || path === "rejects" || path === "slow")
      await addChain("branch", `iifname wan-${hub} ${SYN} counter name futile ${verdict}`);
    await (path === "own-address" ? routeThroughService(cluster, pair) : cluster.allowAll());
    if (path === "unproxied") await cluster.arctic("exit", "access update mesh --no-proxy");
    await pair.command("open");

    if (path === "silent-server") {
      await shell(sites, pair.server, `nft '${SILENCE}'`);
      await sleep(EVIDENCE_S * 1000);
    }
    pair.send("churn");
    await nft("reset counter ip isp futile");
    if (path === "slow") await addChain("slow", `oifname wan-${hub} ${SYN} drop`);
    // The server returns on time even if the restart is slow, because the clients do not wait for ever.
    if (path === "silent-server")
      await allOrThrow([
        sleep((SILENT_S / 2) * 1000).then(() => cluster.restartDataplane(hub)),
        sleep(SILENT_S * 1000).then(() => shell(sites, pair.server, "nft delete table ip silence")),
      ]);
    else await cluster.restartDataplane(hub);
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

async function routeThroughService(cluster: Cluster, { sites, client }: Pair): Promise<void> {
  // On a long path, the entry's name reaches the exit after `join` has returned.
  await poll(30_000, async () =>
    (await cluster.arctic("exit", "peers list")).includes("entry") ? undefined : "no entry",
  );
  const own = `--requires-interface --desired-ipv4 ${SERVICE_ADDRESS}/24`;
  await cluster.arctic("exit", `services create --name own --source-peer entry --target-peer exit ${own}`);
  await shell(sites, client, `ip route replace default via ${SERVICE_ADDRESS}`);
}
