import { cpus } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { numberFlag, parseFlags } from "@arctic/testkit/base/flags.ts";
import { BENCHMARKS } from "@arctic/testkit/commands/benchmarks.ts";
import { processorSeconds, residentMb, watchLoad } from "../dataplane/load.ts";
import { withTestbeds } from "../dataplane/testbeds.ts";
import { limited, median, type Row, report, row, shown } from "../support/report.ts";
import type { Outcome, Protocol } from "./branches.ts";
import { type BranchProcess, openStar, type Star } from "./testbed.ts";

/**
 * Measures a hub with live branches behind NAT: idle, under traffic from all branches, across restarts, and when half of
 * the branches vanish and return.
 */

const { values } = parseFlags(BENCHMARKS.hub);
const sites = numberFlag("sites", values.sites, 2);
const seconds = numberFlag("seconds", values.seconds, 1);
const idleSeconds = numberFlag("idle-seconds", values["idle-seconds"], 1);
const LIMIT_MB = 1024;
/** A path counts as idle, and the hub has returned its memory, after this long without traffic. */
const SETTLE_S = 60;
const DAY_S = 86_400;

interface Load {
  /** The share of a CPU that the hub used. */
  readonly cpuPercent: number;
  /** The datagrams that each host dropped because a socket's receive buffer was full. */
  readonly overflows: { readonly hub: number; readonly server: number };
}

const say = (step: string) => process.stderr.write(`${Math.round(performance.now() / 1000)} s: ${step}\n`);

/**
 * Returns the seconds until every branch has had replies over TCP and UDP, or Infinity if a branch exceeds the limit.
 */
async function reach(processes: readonly BranchProcess[], limitMs: number): Promise<number> {
  const asked = processes.map((one) => one.ask<(number | null)[][]>({ type: "reach", limitMs }));
  const branches = (await Promise.all(asked)).flat();
  const slowest = ["TCP", "UDP"].map((protocol, at) => {
    const times = branches.map((both) => (both[at] ?? Number.POSITIVE_INFINITY) / 1000);
    const last = Math.max(...times);
    say(`time until a branch carries ${protocol}: median ${median(times).toFixed(1)} s, worst ${last.toFixed(1)} s`);
    return last;
  });
  return Math.max(...slowest);
}

async function requests(processes: readonly BranchProcess[]) {
  const asked = processes.map((one) => one.ask<Outcome[]>({ type: "requests", seconds }));
  const all = (await Promise.all(asked)).flat();
  const times = all.flatMap(({ ms, failure }) => (failure === undefined ? ms : [])).sort((a, b) => a - b);
  const failed = all.filter(({ failure }) => failure !== undefined);
  return { failed, p99: times[Math.floor(times.length * 0.99)] ?? Number.NaN };
}

function causeRows(failed: readonly Outcome[]): Row[] {
  const byCause = Map.groupBy(failed, ({ failure }) => failure);
  return [...byCause].map(([cause, own]) => shown(`cause: ${cause}`, "", own.length));
}

/** Returns a row with the failed requests of each protocol, each followed by a row for each observed cause. */
function failureRows(title: (protocol: Protocol) => string, failed: readonly Outcome[], { overflows }: Load): Row[] {
  const { TCP = [], UDP = [] } = Object.groupBy(failed, ({ protocol }) => protocol);
  return [
    limited(title("TCP"), "", TCP.length, 0),
    ...causeRows(TCP),
    limited(title("UDP"), "", UDP.length, 0),
    ...Object.entries(overflows)
      .filter(([, count]) => count > 0)
      .map(([host, count]) => shown(`datagrams dropped by a full socket of the ${host}`, "", count)),
  ];
}

/** Returns the workload's result, and the load that it caused. */
async function withLoad<T>(star: Star, work: () => Promise<T>): Promise<[T, Load]> {
  const hubOverflows = await star.udpOverflowsAt("hub");
  const serverOverflows = await star.udpOverflowsAt("server");
  const before = processorSeconds(star.hubPids());
  const startedAt = performance.now();
  const result = await work();
  const cpuPercent = ((processorSeconds(star.hubPids()) - before) * 100_000) / (performance.now() - startedAt);
  const overflows = {
    hub: (await star.udpOverflowsAt("hub")) - hubOverflows,
    server: (await star.udpOverflowsAt("server")) - serverOverflows,
  };
  return [result, { cpuPercent, overflows }];
}

/**
 * Waits until the machine has spare CPU time, for five minutes at most. The branches' agents have the lowest priority, so
 * they are still applying the records of the joins when their traffic already passes. Until then, they cannot answer.
 */
async function untilCpuIsSpare(): Promise<void> {
  for (let waitedS = 0; waitedS < 300; waitedS += 10) {
    const busyCpus = watchLoad();
    await sleep(10_000);
    const share = busyCpus() / cpus().length;
    say(`the machine is ${Math.round(100 * share)} % busy`);
    if (share < 0.7) return;
  }
}

/** Also asks the hub once a minute which sites are down. The shop is asked last, because that costs it traffic. */
async function idleRows(star: Star): Promise<Row[]> {
  await untilCpuIsSpare();
  await sleep(SETTLE_S * 1000);
  const down = new Set<string>();
  const askForOutages = async (host: "hub" | "shop"): Promise<void> => {
    const names = await star.sitesDownAt(host);
    if (names.length > 0) say(`the ${host} reports as down: ${names.join(", ")}`);
    for (const name of names) down.add(name);
  };
  const before = await star.shopCosts();
  const dialsBefore = await star.futileDials();
  const [, { cpuPercent }] = await withLoad(star, async () => {
    for (let left = idleSeconds; left > 0; left -= 60) {
      await Promise.all([askForOutages("hub"), sleep(Math.min(60, left) * 1000)]);
    }
  });
  const after = await star.shopCosts();
  const dials = (await star.futileDials()) - dialsBefore;
  await askForOutages("shop");
  const perDay = (cost: keyof typeof before): number => ((after[cost] - before[cost]) * DAY_S) / idleSeconds;
  return [
    limited("idle: live sites that were reported as down", "", down.size, 0),
    shown("idle: the hub's CPU, with its agent", "% of a core", cpuPercent),
    shown("idle: the hub's resident memory", "MB", residentMb(star.hubPids())),
    shown("idle: the hub's SYNs to branches in a minute", "", (dials * 60) / idleSeconds),
    shown("idle: the shop's CPU, with its agent", "% of a core", (100 * perDay("cpuSeconds")) / DAY_S),
    limited("idle: the shop's traffic in a month", "MB", (30 * perDay("uplinkBytes")) / 1e6, 300),
    limited("idle: the shop's writes in a day", "MB", perDay("writtenBytes") / 1e6, 10),
    limited("idle: the shop's log lines in a day", "", perDay("logLines"), 50),
  ];
}

/** Replaces the hub's data plane while all branches send requests, and the shop has a connection open. */
async function upgradeRows(star: Star, processes: readonly BranchProcess[]): Promise<Row[]> {
  const isOpen = await star.openTillConnection();
  const [{ failed }] = await Promise.all([requests(processes), sleep(3000).then(star.restartDataplane)]);
  const before = await star.futileDials();
  await sleep(seconds * 1000);
  const dials = (await star.futileDials()) - before;
  const unanswered = failed.filter(({ protocol }) => protocol === "TCP");
  return [
    limited("the hub's data plane is replaced: open connections that end", "", isOpen() ? 0 : 1, 0),
    shown("the same: TCP requests without an answer within 5 s", "", unanswered.length),
    ...causeRows(unanswered),
    shown(`the same: the hub's SYNs to branches in the next ${seconds} s`, "", dials),
  ];
}

async function measure(star: Star): Promise<Row[]> {
  const processes = await star.start();
  say("the branches have joined");
  if ((await reach(processes, 600_000)) === Number.POSITIVE_INFINITY)
    throw new Error("some branches did not reach the hub");
  say("all branches carry traffic");
  const idle = await idleRows(star);
  say("sending requests");
  const [staying, leaving] = [0, 1].map((half) => processes.filter((_, at) => at % 2 === half)) as [
    BranchProcess[],
    BranchProcess[],
  ];
  const [[before, others], busy] = await withLoad(star, () => Promise.all([requests(staying), requests(leaving)]));
  say("half of the branches vanish");
  await Promise.all(leaving.map((one) => one.setCut(true)));
  const [during, outage] = await withLoad(star, () => requests(staying));
  await Promise.all(leaving.map((one) => one.setCut(false)));
  const returnS = await reach(leaving, 120_000);
  say("the hub's data plane is replaced");
  const upgrade = await upgradeRows(star, processes);
  say("the hub restarts");
  await star.killHub();
  const [restartS] = await Promise.all([reach(processes, 120_000), star.startHub()]);
  return [
    ...idle,
    shown("one TCP and one UDP request a second from each site: CPU", "% of a core", busy.cpuPercent),
    ...failureRows((protocol) => `the same: failed ${protocol} requests`, [...before.failed, ...others.failed], busy),
    ...failureRows(
      (protocol) => `half of the sites vanish: failed ${protocol} requests of the others`,
      during.failed,
      outage,
    ),
    row("the same: p99 of those requests", "ms", during.p99, "before the sites vanish", before.p99, { atMost: 2 }),
    shown("the same: CPU", "% of a core", outage.cpuPercent),
    limited("the sites return: time until all carry TCP and UDP again", "s", returnS, 5),
    ...upgrade,
    limited("the hub restarts: time until all sites carry TCP and UDP again", "s", restartS, 15),
    limited("the hub's peak memory, as counted by its cgroup", "MB", star.peakMb(), LIMIT_MB),
  ];
}

report(await withTestbeds(async (open) => measure(await open(openStar(sites - 1, LIMIT_MB, values.checkout)))));
