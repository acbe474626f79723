import { parseFlags } from "@arctic/testkit/base/flags.ts";
import { BENCHMARKS } from "@arctic/testkit/commands/benchmarks.ts";
import { limited, median, type Row, report, row, shown, withBaseline } from "../support/report.ts";
import { badInput } from "./bad-input.ts";
import { AgentCluster } from "./cluster.ts";
import { runMemberlist } from "./memberlist.ts";
import { merging } from "./merging.ts";
import { asProcess } from "./process.ts";
import { watched } from "./watched.ts";

const { values } = parseFlags(BENCHMARKS.agent);
const [agents, threads, updates, bursts, seconds] = [
  values.agents,
  values.threads,
  values.updates,
  values.bursts,
  values.seconds,
].map(Number) as [number, number, number, number, number];
/** The duration of the part `watched`. Because of its length, that part runs only if `--part` names it. */
const minutes = Number(values.minutes);

/** The time from storing a record at its owner until 99 % of all agents have stored it. */
async function spreadOf(cluster: AgentCluster, update: number): Promise<number> {
  const target = (await cluster.client.allPeers()).find((peer) => !peer.is_local);
  if (target === undefined) throw new Error("the cluster has no other peer");
  const service = {
    name: `update ${update}`,
    target_peer_id: target.id,
    routes: [{ priority: 0, dest_cidr: "192.0.2.0/24" }],
  };
  const ms = await cluster.spreadOf(() => cluster.client.createService(service), Math.ceil(0.99 * cluster.size));
  await new Promise((resolve) => setTimeout(resolve, 500));
  return ms;
}

interface Burst {
  readonly ms: number;
  /** CPU time of the process, divided by the number of agents. */
  readonly cpuMs: number;
}

async function burstOf(cluster: AgentCluster): Promise<Burst> {
  const before = process.cpuUsage();
  const ms = await cluster.joinAll(6, 240_000);
  const { user, system } = process.cpuUsage(before);
  return { ms, cpuMs: (user + system) / 1000 / cluster.size };
}

async function gossip(): Promise<Row[]> {
  const rival = runMemberlist(agents, updates);
  const cluster = await AgentCluster.start(agents, threads);
  try {
    // The first burst includes JIT compilation, whereas memberlist is compiled in advance.
    const first = await burstOf(cluster);
    const others: Burst[] = [];
    while (others.length < bursts) {
      await cluster.renew();
      others.push(await burstOf(cluster));
    }
    await new Promise((resolve) => setTimeout(resolve, 3000));
    const spread: number[] = [];
    for (let update = 0; update < updates; update += 1) spread.push(await spreadOf(cluster, update));
    const mostMs = Math.max(...others.map(({ ms }) => ms));
    const mostCpuMs = Math.max(...others.map(({ cpuMs }) => cpuMs));
    const later = limited(`the same, worst of ${bursts} later bursts`, "s", mostMs / 1000, 15);
    const stored = "an update is stored by 99 % of the agents, median";
    return [
      limited(`${agents} joins at once complete, first burst`, "s", first.ms / 1000, 15),
      withBaseline(later, "memberlist", rival.joinedMs / 1000),
      row(stored, "ms", median(spread), "memberlist, unsigned", median([...rival.t99Ms]), { atMost: 1 }),
      limited(`the same, worst of ${updates}`, "ms", Math.max(...spread), 300),
      shown("CPU time per agent, first burst of joins", "ms", first.cpuMs),
      shown(`the same, worst of ${bursts} later bursts`, "ms", mostCpuMs),
    ];
  } finally {
    await cluster.stop();
  }
}

const PARTS: Readonly<Record<string, () => Promise<Row[]>>> = {
  gossip,
  merging,
  "bad-input": badInput,
  process: () => asProcess(seconds * 1000),
  watched: () => watched(minutes * 60_000),
};
const asked = values.part ?? Object.keys(PARTS).filter((name) => name !== "watched");
const unknown = asked.find((name) => !Object.hasOwn(PARTS, name));
if (unknown !== undefined || ![agents, threads, updates, bursts, seconds, minutes].every((value) => value > 0)) {
  process.stderr.write(
    `--part takes ${Object.keys(PARTS).join(", ")}; --agents, --threads, --updates, --bursts, --seconds and --minutes take numbers above 0\n`,
  );
  process.exitCode = 2;
} else {
  const rows: Row[] = [];
  for (const name of asked) rows.push(...((await PARTS[name]?.()) ?? []));
  report(rows);
}
