import { parseArgs } from "node:util";
import type { PathProperties } from "./dataplane/long-path.ts";
import { withTestbeds } from "./dataplane/testbeds.ts";
import { type WanTestbed, type Way, wanTestbed } from "./dataplane/wan-testbed.ts";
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

type Cell = Omit<PathProperties, "rateMbit">;

async function main(): Promise<void> {
  await withTestbeds(async (open) => {
    const wan = await open(wanTestbed());
    const rows: Row[] = [];
    process.stderr.write(`The path is made by ${wan.madeBy}.\n`);
    for (const [index, cell] of cells().entries()) {
      rows.push(...(await measure(wan, cell)));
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

async function measure({ load, set }: WanTestbed, { roundTripMs, lossPercent }: Cell): Promise<Row[]> {
  await set({ roundTripMs, lossPercent, rateMbit: Number(values.rate) });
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
