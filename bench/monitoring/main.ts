import { fileURLToPath } from "node:url";
import { parseFlags } from "@arctic/testkit/base/flags.ts";
import { BENCHMARKS } from "@arctic/testkit/commands/benchmarks.ts";
import { type Contender, interleave } from "../dataplane/rounds.ts";
import { bulkContender, bulkRow, connectionContender, connectionRow, SERVER } from "../dataplane/tcp-contenders.ts";
import { arcticTestbed, BUILT, namespacesOf, withTestbeds } from "../dataplane/testbeds.ts";
import { limited, median, type Row, report, shown } from "../support/report.ts";

/**
 * Measures the cost of the flow log on both gateways of a service, and the time that `top` and `flows` take on a busy
 * gateway.
 */

type ArcticTestbed = Awaited<ReturnType<typeof arcticTestbed>>;

const FLOWS = fileURLToPath(new URL("./flows.py", import.meta.url));
const TARGET = 0.97;

const { values } = parseFlags(BENCHMARKS.monitoring);

const rows = await withTestbeds(async (open) => {
  const on = { ...(await open(arcticTestbed(1, BUILT, ["--flow-log", "on"]))), name: "flow log on" };
  const off = { ...(await open(arcticTestbed(1))), name: "flow log off" };
  const wanted = Number(values.rounds);
  const plan = { namespaces: new Set([on, off].flatMap(namespacesOf)), wanted, most: wanted };
  const bulk = await interleave([on, off].map(bulkContender), plan);
  const connections = await interleave([on, off].map(withRecording), plan);
  return [
    bulkRow("one stream", bulk, on, off, { atLeast: TARGET, limit: 0.85 }),
    connectionRow("new connections", connections, on, off, TARGET, 0.85),
    ...(await answerTimes(on, Number(values.flows))),
  ];
});
report(rows);

/**
 * The flow log writes every ten seconds, so a short sample would usually miss that work, or charge it to the other
 * contender. A search makes both gateways write within the sample. The search's duration is added to the sample, as if
 * the gateways had no idle CPU for it.
 */
function withRecording(testbed: ArcticTestbed): Contender<{ perSecond: number }> {
  const contender = connectionContender(testbed);
  return {
    name: contender.name,
    measure: async () => {
      const startedAt = performance.now();
      const { perSecond } = await contender.measure();
      const loadMs = performance.now() - startedAt;
      await Promise.all((["a", "b"] as const).map((host) => testbed.pair.client(host).flows({ limit: 1 })));
      return { perSecond: (perSecond * loadMs) / (performance.now() - startedAt) };
    },
  };
}

async function answerTimes({ world, pair }: ArcticTestbed, flowCount: number): Promise<Row[]> {
  const gateway = pair.client("a");
  await world.inside("a", "conntrack", "-F");
  await world.start("client", "python3", FLOWS, SERVER, String(flowCount)).waitFor(/sent/);
  const tracked = (await world.inside("a", "conntrack", "-C")).trim();
  if (Number(tracked) < flowCount) throw new Error(`the gateway tracks only ${tracked} of ${flowCount} flows`);
  const top = await timesOf(async () => {
    const { totals } = await gateway.top({ window_ms: 1_000, limit: 20 });
    if (totals.length === 0) throw new Error("top saw no traffic");
  });
  const search = await timesOf(() => gateway.flows({ destinations: [SERVER], limit: 100 }));
  const count = flowCount.toLocaleString("en-US");
  return [
    limited(`\`top\` with ${count} flows, slowest of five`, "ms", Math.max(...top), 2_000),
    shown(`a search with ${count} open flows`, "ms", median(search)),
  ];
}

async function timesOf(ask: () => Promise<unknown>): Promise<number[]> {
  const times: number[] = [];
  for (let round = 0; round < 5; round += 1) {
    const startedAt = performance.now();
    await ask();
    times.push(performance.now() - startedAt);
  }
  return times;
}
