import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseFlags } from "@arctic/testkit/base/flags.ts";
import { BENCHMARKS } from "@arctic/testkit/commands/benchmarks.ts";
import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { routed } from "@arctic/testkit/dataplanes/plans.ts";
import { namespaceNamed, pidsOf, proportionalMb, residentMb } from "../dataplane/load.ts";
import { makeMemoryGroup } from "../dataplane/memory-group.ts";
import { BUILT } from "../dataplane/testbeds.ts";
import { figure, limited, type Row, report, shown } from "../support/report.ts";

/**
 * Measures the memory of two 512 MB hosts under many connections, stalled downloads and unread feeds, and that of their workers
 * before and after the load. Also compares the memory of each idle program with its budget.
 */

const { values } = parseFlags(BENCHMARKS.memory);
const CROWD = fileURLToPath(new URL("../dataplane/programs/crowd.py", import.meta.url));
const AGENT = fileURLToPath(new URL("../../packages/agent/dist/main.js", import.meta.url));
const SERVER = "10.71.3.2";
const HOST_MB = 512;
const IDLE_MB = 60;
const PROGRAMS = [
  { name: "agent", command: /agent\/dist/, budgetMb: 100 },
  { name: "Pegasus worker", command: /pegasus-worker/, budgetMb: 50 },
  { name: "Tempest (wireguard-go)", command: /^wireguard-go/, budgetMb: 30 },
  { name: "data plane's main process", command: /dataplane\/dist\/main/, budgetMb: undefined },
] as const;
const SETTLE_MS = 10_000;
const STALL_MS = 15_000;
const FEEDS_MS = 60_000;
const AFTER_MS = 60_000;
const LOAD_LIMIT_MS = 600_000;

const hosts = (["a", "b"] as const).map((host) => ({
  host,
  role: host === "a" ? "entry" : "exit",
  group: makeMemoryGroup(`arctic-bench-${process.pid}-${host}`, HOST_MB),
}));
const joins = hosts.map(({ host, group }) => `*-${host}) echo $$ >${group.processesFile};;`);
/** Starts a program in the cgroup of the host whose namespace it runs in. */
const IN_GROUP = ["sh", "-ec", `case $(ip netns identify) in ${joins.join(" ")} esac; exec "$@"`, "sh"];

try {
  const pair = await startPair(["--workers", "1"], BUILT, IN_GROUP);
  report(await measure(pair).finally(() => pair.destroy()));
} finally {
  for (const { group } of hosts) await group.remove();
}

async function measure(pair: Pair): Promise<Row[]> {
  const { world } = pair;
  const workersMb = () =>
    hosts.map(({ host }) => residentMb(pidsOf(namespaceNamed(world.name(host)), /pegasus-worker/)));
  for (const { host } of hosts) {
    // The agent runs only to occupy its memory. This program supplies the plans.
    const settings = [`ARCTIC_STATE_DIR=${world.folder}/${host}-agent`, `ARCTIC_DATAPLANE_SOCKET=${world.folder}/none`];
    world.start(host, ...IN_GROUP, "env", ...settings, process.execPath, AGENT);
  }
  await pair.apply([routed("entry")], [routed("exit")]);
  await Promise.all([pair.active("a"), world.start("server", "python3", CROWD, "serve").waitFor(/listening/)]);
  await pair.ask("tcp", SERVER, 100);
  await sleep(SETTLE_MS);
  const idle = workersMb();
  const budgets = budgetRows(namespaceNamed(world.name("a")));

  /** Holds a load, and returns the number of its connections that fail afterwards. */
  const hold = async (ms: number, ...counts: string[]): Promise<number> => {
    const crowd = world.start("client", "python3", CROWD, SERVER, ...counts);
    await crowd.waitFor(/holding/, LOAD_LIMIT_MS);
    await sleep(ms);
    crowd.process.stdin?.end();
    return Number(/failed: (\d+)/.exec(await crowd.waitFor(/failed: \d+\n/, LOAD_LIMIT_MS))?.[1]);
  };
  const feeds = hold(FEEDS_MS, "0", "0", values.feeds);
  await sleep(FEEDS_MS);
  const [withFeedsMb = Number.NaN] = workersMb();
  const failedFeeds = await feeds;
  const failed = await hold(STALL_MS, values.connections, values.downloads, "0");
  await sleep(AFTER_MS);
  const after = workersMb();

  const load = `${figure(Number(values.connections))} connections and ${values.downloads} stalled downloads`;
  return [
    ...budgets,
    limited(`failures among ${values.feeds} unread feeds of 16-byte updates`, "", failedFeeds, 0),
    limited("entry worker: after a minute of these feeds", "MB", withFeedsMb, 2 * (idle[0] ?? 0)),
    limited(`failures among ${load}`, "", failed, 0),
    ...hosts.flatMap(({ role, group }, at) => [
      limited(`${role} host: peak`, "MB", group.peakMb(), HOST_MB),
      limited(`${role} worker: idle`, "MB", idle[at] ?? Number.NaN, IDLE_MB),
      limited(`${role} worker: a minute after the load`, "MB", after[at] ?? Number.NaN, 2 * (idle[at] ?? 0)),
    ]),
  ];
}

function budgetRows(namespace: string): Row[] {
  return PROGRAMS.flatMap(({ name, command, budgetMb }) => {
    const pids = pidsOf(namespace, command);
    if (pids.length === 0) throw new Error(`the ${name} is not running`);
    const pss = [`idle ${name}: PSS`, "MB", proportionalMb(pids)] as const;
    return [
      budgetMb === undefined ? shown(...pss) : limited(...pss, budgetMb),
      shown(`idle ${name}: RSS`, "MB", residentMb(pids)),
    ];
  });
}
