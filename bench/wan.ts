import { execFile } from "node:child_process";
import { parseArgs, promisify } from "node:util";
import { type Pair, startPair } from "../packages/dataplane/test/system/support/pair.ts";
import { PEER_A, PEER_B, service } from "../packages/dataplane/test/system/support/plans.ts";
import type { World } from "../packages/dataplane/test/system/support/world.ts";
import { withCleanup } from "../test/support/cleanup.ts";
import { type LongPath, openLongPath } from "./dataplane/long-path.ts";
import { BUILT, NODE, program, SERVICE } from "./dataplane/testbeds.ts";
import { type Row, report, row } from "./support/report.ts";

/**
 * TCP over long and lossy paths: through Arctic, beside plain routing over the same path. All 20 paths take about 20 minutes.
 */

const { values } = parseArgs({
  options: {
    /** A few cells, in two minutes. */
    quick: { type: "boolean" },
    /** One cell alone, such as `100,1`: round trip in ms, lost packets in percent. */
    cell: { type: "string", multiple: true },
    /** The path's rate, in Mbit/s. A busy machine carries less than it should. */
    rate: { type: "string", default: "300" },
    seconds: { type: "string", default: "6" },
    /** One kind of traffic alone: `one`, `ten`, `fetch`, `beside` or `shared`. */
    part: { type: "string", multiple: true, default: ["one", "ten", "fetch", "beside"] },
    json: { type: "boolean" },
  },
});

interface Cell {
  readonly roundTripMs: number;
  readonly lossPercent: number;
}

const PORT = 9_600;
/** The server, by a service and by plain routes. */
const SERVERS = { arctic: "10.71.3.2", plain: "10.72.3.2" } as const;
type Way = keyof typeof SERVERS;

const run = promisify(execFile);

async function main(): Promise<void> {
  const pair = await startPair([], BUILT);
  const middle = `${pair.world.name("a")}-b`;
  const remove = async (): Promise<void> => {
    await pair.destroy();
    await run("ip", ["netns", "del", middle]).catch(() => {});
  };
  await withCleanup(remove, async () => {
    const path = await insertLongPath(pair.world, middle);
    const rows: Row[] = [];
    process.stderr.write(`The path is made by ${path.madeBy}.\n`);
    for (const [index, cell] of cells().entries()) {
      rows.push(...(await measure(pair, path, cell)));
      if (process.stderr.isTTY) process.stderr.write(`\r\u001b[K${index + 1} of ${cells().length} paths measured\n`);
    }
    report(rows);
  });
}

function cells(): Cell[] {
  const chosen = values.cell ?? (values.quick === true ? ["10,0", "100,0", "100,1", "200,1"] : undefined);
  if (chosen !== undefined) {
    return chosen.map((text) => {
      const [roundTripMs = 0, lossPercent = 0] = text.split(",").map(Number);
      return { roundTripMs, lossPercent };
    });
  }
  return [10, 50, 100, 200, 300].flatMap((roundTripMs) =>
    [0, 0.1, 1, 2].map((lossPercent) => ({ roundTripMs, lossPercent })),
  );
}

/** Puts the emulated path between a and b, and adds plain routes that bypass their services. */
async function insertLongPath(world: World, middle: string): Promise<LongPath> {
  await run("ip", ["netns", "add", middle]);
  await world.inside("a", "ip", "link", "del", "wan0");
  for (const [host, end, number] of [
    ["a", "left", 1],
    ["b", "right", 2],
  ] as const) {
    const inner = ["type", "veth", "peer", "name", end, "netns", middle];
    await run("ip", ["link", "add", "wan0", "netns", world.name(host), ...inner]);
    await world.inside(host, "ip", "addr", "add", `10.71.2.${number}/24`, "dev", "wan0");
    await world.inside(host, "ip", "link", "set", "wan0", "up");
    await run("ip", ["-n", middle, "link", "set", end, "up"]);
    await world.inside(host, "sysctl", "-qw", "net.ipv4.ip_forward=1");
  }
  await world.inside("client", "ip", "addr", "add", "10.72.1.2/24", "dev", "c0");
  await world.inside("a", "ip", "addr", "add", "10.72.1.1/24", "dev", "lan0");
  await world.inside("b", "ip", "addr", "add", "10.72.3.1/24", "dev", "lan0");
  await world.inside("server", "ip", "addr", "add", "10.72.3.2/24", "dev", "s0");
  await world.inside("a", "ip", "route", "add", "10.72.3.0/24", "via", "10.71.2.2");
  await world.inside("b", "ip", "route", "add", "10.72.1.0/24", "via", "10.71.2.1");
  // Client and server use the congestion control of most hosts, whatever this one has.
  for (const [host, far, near] of [
    ["client", 3, 1],
    ["server", 1, 3],
  ] as const) {
    for (const net of [71, 72]) {
      const way = [`10.${net}.${far}.0/24`, "via", `10.${net}.${near}.1`, "src", `10.${net}.${near}.2`];
      await world.inside(host, "ip", "route", "replace", ...way, "congctl", "cubic");
    }
  }
  for (const host of ["client", "a", "b", "server"] as const) {
    // TCP metrics that the kernel caches in one cell must not affect the next.
    await world.inside(host, "sysctl", "-qw", "net.ipv4.tcp_no_metrics_save=1");
  }
  await world.start("server", ...NODE, program("transfer"), "serve", String(PORT)).waitFor(/listening/);
  return openLongPath(world, middle);
}

async function measure(pair: Pair, path: LongPath, { roundTripMs, lossPercent }: Cell): Promise<Row[]> {
  // Links of the previous cell have adapted to another path.
  await pair.apply([], []);
  await path.set({ roundTripMs, lossPercent, rateMbit: Number(values.rate) });
  const routes = [{ route_id: 1, priority: 0, source_cidr: "10.71.1.0/24", dest_cidr: "10.71.3.0/24" }];
  await pair.apply([service(SERVICE, "entry", PEER_B, { routes })], [service(SERVICE, "exit", PEER_A, { routes })]);
  const load = async (way: Way, ...argv: string[]): Promise<number> => {
    const [role = "", ...rest] = argv;
    return Number(
      await pair.world.inside("client", ...NODE, program("transfer"), role, SERVERS[way], String(PORT), ...rest),
    );
  };
  const both = async (work: (way: Way) => Promise<number>) => ({
    plain: await work("plain"),
    arctic: await work("arctic"),
  });
  await both((way) => load(way, "fetch", "1", "3"));
  const where = `${roundTripMs} ms, ${lossPercent} %`;
  const rate = { atLeast: 0.95 };
  const stream = async (name: string, count: string) => {
    const { arctic, plain } = await both((way) => load(way, "bulk", count, values.seconds));
    return row(`${where}: ${name}`, "Mbit/s", arctic, "plain", plain, rate);
  };
  const parts: Readonly<Record<string, () => Promise<Row>>> = {
    one: () => stream("one stream", "1"),
    ten: () => stream("ten streams", "10"),
    fetch: async () => {
      const { arctic, plain } = await both((way) => load(way, "fetch", "1000000", "5"));
      const target = { atMost: roundTripMs > 50 ? 0.5 : 1 };
      return row(`${where}: 1 MB by a new connection`, "ms", arctic, "plain", plain, target);
    },
    beside: async () => {
      const alone = await load("arctic", "ask", "10000", "9");
      const [beside] = await Promise.all([
        load("arctic", "ask", "10000", "15"),
        load("arctic", "bulk", "1", values.seconds),
      ]);
      return row(`${where}: 10 kB beside a bulk flow`, "ms", beside, "alone", alone, { atMost: 2 });
    },
    // Arctic slows down if the path's queue is long. A sender that fills the queue must not starve it.
    shared: async () => {
      const bulk = (way: Way) => load(way, "bulk", "1", values.seconds);
      const [arctic, plain] = await Promise.all([bulk("arctic"), bulk("plain")]);
      return row(`${where}: one stream each, at the same time`, "Mbit/s", arctic, "plain", plain, { atLeast: 0.5 });
    },
  };
  const rows: Row[] = [];
  for (const [name, part] of Object.entries(parts)) if (values.part.includes(name)) rows.push(await part());
  return rows;
}

await main();
