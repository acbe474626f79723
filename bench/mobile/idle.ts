import { setTimeout as sleep } from "node:timers/promises";
import { makeHosts } from "@arctic/testkit/hosts/world.ts";
import { formCluster } from "../../test/system/networks/cluster.ts";
import type { Setup } from "../../test/system/networks/model/layout.ts";
import { placesOf, type Sites, wireUp } from "../../test/system/networks/sites.ts";
import type { Open } from "../dataplane/testbeds.ts";
import { figure, limited, verdictSuffix } from "../support/report.ts";
import { captionedTable, type PartResult, Runs } from "./runs.ts";

/**
 * The traffic of an idle branch with one peer, in a cluster of real agents. Gateway a is the headquarters, and b the
 * branch.
 */

const SETUP: Setup = {
  hosts: (["a", "b"] as const).map((name) => ({ name, configuration: "blank", allowHost: "none", hasNamespace: true })),
  hasSameAddresses: false,
  isLossy: false,
};
const BRANCH_PC = "10.71.3.10";

const METERED = ["ARCTIC_METERED=on"] as const;
const PING_EVERY_S = 30;
const BRANCHES = [
  { name: "an idle site", title: "by default", agentSettings: [], isPinged: false, maxMb: 300 },
  {
    name: "an idle metered site",
    title: "with `ARCTIC_METERED=on`",
    agentSettings: METERED,
    isPinged: false,
    maxMb: 100,
  },
  {
    name: "a metered site that is pinged",
    title: `the same, with a ping every ${PING_EVERY_S} s`,
    agentSettings: METERED,
    isPinged: true,
    maxMb: 200,
  },
] as const;

/** Counting starts this long after the last traffic, or after the duration of a run if that is shorter. */
const SETTLE_S = 60;
const MONTH_S = 30 * 24 * 3600;

export async function measureIdle(open: Open, runCount: number, seconds: number): Promise<PartResult> {
  const branches = await Promise.all(
    BRANCHES.map(async (branch) => ({ ...branch, sites: await startSites(open, branch.agentSettings) })),
  );
  const runs = new Runs({ mb: "MB a month" });
  for (const { sites, isPinged } of branches)
    if (isPinged) sites.start("pc-a", "ping", "-nq", "-i", String(PING_EVERY_S), BRANCH_PC);
  await sleep(Math.min(SETTLE_S, seconds) * 1000);
  await Promise.all(
    branches.map(async ({ name, sites }) => {
      for (let run = 1; run <= runCount; run += 1)
        await runs.add(name, async () => {
          const mb = await monthlyMb(sites, seconds);
          // Low traffic counts only if the branch is still reachable. Ping last, because a ping ends the idle
          // period.
          if (run === runCount) await pingBranch(sites, 5);
          return { mb };
        });
    }),
  );
  const targets = branches.map(({ name, maxMb }) =>
    limited(`monthly traffic of ${name}`, "MB", runs.median(name, "mb"), maxMb),
  );
  const body = targets.map((one, at) => [
    branches[at]?.title ?? "",
    figure(one.value),
    `goal ${figure(one.rival_value)}${verdictSuffix(one)}`,
  ]);
  const head = ["an idle site with one peer", "MB a month", "target"];
  return { targets, tables: captionedTable("The traffic on the uplink, scaled to 30 days.", head, body) };
}

async function startSites(open: Open, agentSettings: readonly string[]): Promise<Sites> {
  const sites = await open(makeHosts(placesOf(SETUP)));
  await wireUp(sites, SETUP);
  const cluster = await formCluster(sites, SETUP, { b: agentSettings });
  await cluster.arctic("networks add 10.71.1.0/24 --peer a");
  await cluster.arctic("networks add 10.71.3.0/24 --peer b");
  await cluster.arctic("access allow --from all --to all");
  await pingBranch(sites, 60);
  return sites;
}

async function pingBranch(sites: Sites, withinS: number): Promise<void> {
  const script = `until ping -nqc 1 -W 1 ${BRANCH_PC}; do sleep 0.2; done`;
  await sites.inside("pc-a", "timeout", String(withinS), "sh", "-c", script).catch(() => {
    throw new Error(`the branch did not answer a ping within ${withinS} s`);
  });
}

/** Counts the frames on the branch's uplink in both directions, and scales them to a month. */
async function monthlyMb(sites: Sites, seconds: number): Promise<number> {
  const countBytes = async (): Promise<number> => {
    const counters = ["rx_bytes", "tx_bytes"].map((name) => `/sys/class/net/wan0/statistics/${name}`);
    const text = await sites.inside("b", "cat", ...counters);
    return text.split("\n").reduce((sum, bytes) => sum + Number(bytes), 0);
  };
  const before = await countBytes();
  await sleep(seconds * 1000);
  return (((await countBytes()) - before) / 1e6) * (MONTH_S / seconds);
}
