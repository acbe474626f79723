import { parseFlags } from "@arctic/testkit/base/flags.ts";
import { BENCHMARKS } from "@arctic/testkit/commands/benchmarks.ts";
import { residentMb } from "../dataplane/load.ts";
import { nebulaPair } from "../dataplane/nebula.ts";
import { type Contender, interleave, medianRow } from "../dataplane/rounds.ts";
import {
  bulkContender,
  bulkRow,
  connectionContender,
  connectionRow,
  cpuRow,
  requestContender,
  SERVER,
  traffic,
  warmed,
} from "../dataplane/tcp-contenders.ts";
import {
  arcticTestbed,
  directTestbed,
  ECHO_PORT,
  engineTestbed,
  haproxyOneHop,
  haproxyPair,
  NODE,
  namespacesOf,
  program,
  type Testbed,
  tlsPerConnection,
  withTestbeds,
} from "../dataplane/testbeds.ts";
import { limited, type Row, report, row, shown } from "../support/report.ts";

/** Compares TCP through Pegasus with HAProxy and Nebula, in network namespaces of a real kernel. */

/** `--part NAME` runs one part and can be repeated. `--rounds N` sets the number of undisturbed rounds. */
const PARTS = { "one-hop": oneHop, bulk, busy, connections, latency, memory } as const;

const { values } = parseFlags(BENCHMARKS.pegasus);

async function main(): Promise<void> {
  const rows: Row[] = [];
  for (const [name, part] of Object.entries(PARTS)) {
    if (values.part !== undefined && !values.part.includes(name)) continue;
    rows.push(...(await withTestbeds(part)));
  }
  report(rows);
}

type Open = <C extends Testbed>(testbed: Promise<C>) => Promise<C>;

async function oneHop(open: Open): Promise<Row[]> {
  const engine = await open(engineTestbed());
  const rival = await open(haproxyOneHop(false));
  const tuned = await open(haproxyOneHop(true));
  const rounds = await interleave([engine, rival, tuned].map(bulkContender), plan([engine, rival, tuned]));
  return [
    bulkRow("one hop, relay engine only, source address preserved", rounds, engine, rival, { atLeast: 1.2 }),
    cpuRow("one hop, relay's CPU", rounds, engine, rival),
    bulkRow("one hop, against HAProxy with 256 KiB buffers and splice", rounds, engine, tuned, { atLeast: 0 }),
  ];
}

async function bulk(open: Open): Promise<Row[]> {
  const arctic = await open(arcticTestbed(1));
  const rival = await open(haproxyPair());
  const nebula = await open(nebulaPair());
  const rounds = await interleave(
    await warmed([arctic, rival, nebula].map(bulkContender)),
    plan([arctic, rival, nebula]),
  );
  return [
    bulkRow("two hops, TLS 1.3", rounds, arctic, rival, { atLeast: 1, limit: 0.75 }),
    cpuRow("two hops, both relays' CPU", rounds, arctic, rival),
    bulkRow("two hops, against Nebula", rounds, arctic, nebula, { atLeast: 1 }),
  ];
}

async function busy(open: Open): Promise<Row[]> {
  const both = [await open(arcticTestbed(1)), await open(haproxyPair())] as const;
  const rounds = await interleave(await warmed(both.map(requestContender("requests"))), plan(both));
  return [
    medianRow({
      name: "40 busy connections",
      unit: "requests/s",
      rounds,
      ours: both[0].name,
      rival: both[1].name,
      of: ({ perSecond }) => perSecond,
      target: { atLeast: 0.9, limit: 0.75 },
    }),
  ];
}

async function connections(open: Open): Promise<Row[]> {
  const arctic = await open(arcticTestbed(1));
  const tls = await open(tlsPerConnection());
  const rival = await open(haproxyPair());
  const cold = await connectionContender(arctic).measure();
  const rounds = await interleave(
    await warmed([arctic, tls, rival].map(connectionContender)),
    plan([arctic, tls, rival]),
  );
  return [
    shown("new connections in a cold worker's first two seconds", "conn/s", cold.perSecond),
    connectionRow("new connections", rounds, arctic, tls, 4),
    connectionRow("new connections, against HAProxy, which resumes its sessions", rounds, arctic, rival, 0),
  ];
}

async function latency(open: Open): Promise<Row[]> {
  const arctic = await open(arcticTestbed(1));
  const direct = await open(directTestbed());
  const rounds = await interleave([arctic, direct].map(latencyContender), plan([arctic, direct]));
  const common = { unit: "µs", rounds, ours: arctic.name, rival: direct.name, target: { atLeast: 0 } };
  return (["p50", "p99"] as const).map((share) =>
    medianRow({ ...common, name: `an echo on a LAN, ${share}`, of: (times) => times[share] }),
  );
}

const plan = (testbeds: readonly Testbed[]) => ({
  namespaces: new Set(testbeds.flatMap(namespacesOf)),
  wanted: Number(values.rounds),
  most: 2 * Number(values.rounds),
});

const latencyContender = (testbed: Testbed): Contender<{ p50: number; p99: number }> => ({
  name: testbed.name,
  measure: async () => JSON.parse(await traffic(testbed, "latency", "3000")),
});

/** A worker's memory for 10,000 idle flows. Each flow must still answer afterwards. */
async function memory(open: Open): Promise<Row[]> {
  const testbed = await open(arcticTestbed(1));
  const flows = 10_000;
  const pids = testbed.relays();
  const idle = residentMb(pids) / pids.length;
  const holder = testbed.world.start(
    "client",
    ...NODE,
    program("traffic"),
    "idle",
    SERVER,
    String(ECHO_PORT),
    String(flows),
  );
  await holder.waitFor(/held/, 60_000);
  const held = residentMb(pids) / pids.length;
  holder.process.stdin?.write("\n");
  const answered = Number((await holder.waitFor(/answered \d+/, 60_000)).split(" ")[1]);
  return [
    limited("additional memory per 1,000 idle flows", "MB", (held - idle) / (flows / 1000), 12),
    row("idle flows that still answer", "flows", answered, "opened", flows, { atLeast: 1 }),
  ];
}

await main();
