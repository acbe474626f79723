import { fileURLToPath } from "node:url";
import { parseFlags } from "@arctic/testkit/base/flags.ts";
import { BENCHMARKS } from "@arctic/testkit/commands/benchmarks.ts";
import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { routed } from "@arctic/testkit/dataplanes/plans.ts";
import { BUILT, NODE } from "../dataplane/testbeds.ts";
import { limited, type Row, report, row, tableOf } from "../support/report.ts";

/**
 * Measures how closely TCP, UDP and both together follow a service's bandwidth limit over ten seconds, in each
 * direction.
 */

const { values } = parseFlags(BENCHMARKS.limits);

const STREAM = fileURLToPath(new URL("../../testkit/src/traffic/stream.ts", import.meta.url));
const SERVER = "10.71.3.2";
/** Percent of the limit. */
const OFF_AT_MOST = 3;
/** The throughput of a userspace tunnel caps the limits that the UDP test can use. */
const UDP_UP_TO_MBPS = 100;
const FLOWS = 2;

interface Load {
  readonly name: string;
  readonly flows: number;
  /** Factor by which the offered load exceeds the limit. */
  readonly udpShare: number;
}

const TCP: Load = { name: "TCP", flows: FLOWS, udpShare: 0 };
const UDP: Load = { name: "UDP", flows: 0, udpShare: 1.5 };
const BOTH: Load = { name: "TCP and UDP together", flows: FLOWS, udpShare: 1.5 };
const MANY: Load = { name: "six TCP flows", flows: 6, udpShare: 0 };
const LITTLE_UDP: Load = { name: "TCP and a little UDP", flows: FLOWS, udpShare: 0.2 };

async function rowsAt(pair: Pair, mbps: number): Promise<Row[]> {
  const limit = { bandwidth_limit_mbps: mbps };
  await pair.apply([{ ...routed("entry"), ...limit }], [{ ...routed("exit"), ...limit }]);
  await Promise.all([pair.active("a"), pair.active("b")]);
  const rows: Row[] = [];
  for (const load of mbps > UDP_UP_TO_MBPS ? [TCP] : [TCP, MANY, UDP, BOTH, LITTLE_UDP]) {
    for (const direction of ["up", "down"]) {
      const argv = ["measure", SERVER, direction, values.seconds, load.flows, load.udpShare * mbps].map(String);
      const result = await pair.world.inside("client", ...NODE, STREAM, ...argv);
      const { tcp, udp } = JSON.parse(result) as { tcp: number[]; udp: number };
      const arrived = tcp.reduce((sum, one) => sum + one, 0) + udp;
      const off = Math.abs(arrived / mbps - 1) * 100;
      const name = `${load.name} at ${mbps} Mbit/s, ${direction}: ${arrived.toFixed(mbps < 100 ? 2 : 1)} Mbit/s received, deviation`;
      process.stderr.write(`${name} ${off.toFixed(1)} %${load === BOTH ? `, UDP ${udp.toFixed(1)} Mbit/s` : ""}\n`);
      rows.push(limited(name, "%", off, OFF_AT_MOST));
      const rates = load.udpShare > 0 ? [...tcp, udp] : tcp;
      if (rates.length > 1)
        rows.push(
          row("the same: the slowest flow", "Mbit/s", Math.min(...rates), "an equal share", mbps / rates.length, {
            atLeast: 0.5,
          }),
        );
    }
  }
  return rows;
}

function summaryTable(rows: readonly Row[]): string {
  const largest = [TCP, UDP, BOTH].flatMap(({ name }) => {
    const deviations = rows.filter((one) => one.name.startsWith(`${name} at `)).map(({ value }) => value);
    return deviations.length === 0
      ? []
      : limited(`${name}: largest deviation`, "%", Math.max(...deviations), OFF_AT_MOST);
  });
  return tableOf(largest);
}

const pair = await startPair(["--workers", "2"], BUILT);
try {
  await pair.world.start("server", ...NODE, STREAM, "serve").waitFor(/listening/);
  const rows: Row[] = [];
  for (const mbps of values.mbps) rows.push(...(await rowsAt(pair, Number(mbps))));
  report(rows, `${summaryTable(rows)}\n\n${tableOf(rows)}`);
} finally {
  await pair.destroy();
}
