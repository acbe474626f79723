import { join } from "node:path";
import { choiceFlag, numberFlag, parseFlags } from "@arctic/testkit/base/flags.ts";
import { releaseCheckout } from "@arctic/testkit/base/programs.ts";
import { BENCHMARKS } from "@arctic/testkit/commands/benchmarks.ts";
import { type Contender, interleave, medianRow } from "../dataplane/rounds.ts";
import {
  bulkContender,
  bulkRow,
  busyServerContender,
  connectionContender,
  connectionRow,
  requestContender,
  warmed,
} from "../dataplane/tcp-contenders.ts";
import { arcticTestbed, namespacesOf, type Open, type Testbed, withTestbeds } from "../dataplane/testbeds.ts";
import { limited, type Row, report, row, withBaseline } from "../support/report.ts";
import { type IdleCost, measureIdleFlows } from "./idle-flows.ts";
import { measureIdleSite, PING_EVERY_S } from "./idle-site.ts";

/**
 * Compares this checkout's gateways with those of the last release (or `--from COMMIT`): on a LAN, with idle flows, and
 * without any traffic.
 */

const PARTS = { lan, idle, site } as const;
const { values } = parseFlags(BENCHMARKS.release);
const RELEASE = join(releaseCheckout(), "packages/dataplane/dist/main.js");

async function roundsOf<C extends Testbed, T>(testbeds: readonly C[], contender: (testbed: C) => Contender<T>) {
  const namespaces = new Set(testbeds.flatMap(namespacesOf));
  const wanted = Number(values.rounds);
  return interleave(await warmed(testbeds.map(contender)), { namespaces, wanted, most: wanted });
}

async function lan(open: Open): Promise<Row[]> {
  const ours = await open(arcticTestbed(1));
  const release = { ...(await open(arcticTestbed(1, RELEASE))), name: "release" };
  const both = [ours, release];
  const bulk = await roundsOf(both, bulkContender);
  const connections = await roundsOf(both, connectionContender);
  const toBusyServer = await roundsOf(both, busyServerContender);
  const busy = await roundsOf(both, requestContender("requests"));
  const sparse = await roundsOf(both, requestContender("sparse"));
  const names = { ours: ours.name, rival: release.name };
  return [
    bulkRow("LAN: one stream", bulk, ours, release, { atLeast: 0.95 }),
    medianRow({
      ...names,
      name: "LAN: 40 busy connections",
      unit: "requests/s",
      rounds: busy,
      of: ({ perSecond }) => perSecond,
      target: { atLeast: 0.95 },
    }),
    medianRow({
      ...names,
      name: "LAN: the workers' CPU time per sparse request",
      unit: "µs",
      rounds: sparse,
      of: ({ cpuMicroseconds }) => cpuMicroseconds,
      target: { atMost: 1.05, limit: 1.15 },
    }),
    connectionRow("LAN: new connections", connections, ours, release, 0.95),
    connectionRow("LAN: new connections to a busy server", toBusyServer, ours, release, 0.95),
    medianRow({
      name: "LAN: new connections that Pegasus carries",
      unit: "%",
      rounds: toBusyServer,
      ours: ours.name,
      rival: release.name,
      of: ({ carriedPercent }) => carriedPercent,
      target: { atLeast: 0 },
    }),
  ];
}

/** Runs the versions one after the other, so that the machine's CPU time can be attributed to each version. */
async function idle(): Promise<Row[]> {
  const flows = numberFlag("flows", values.flows, 1);
  const seconds = numberFlag("seconds", values.seconds, 1);
  const costOf = (main?: string): Promise<IdleCost> =>
    withTestbeds(async (open) => measureIdleFlows(await open(arcticTestbed(1, main)), flows, seconds));
  const ours = await costOf();
  const release = await costOf(RELEASE);
  const name = `${flows.toLocaleString("en-US")} idle flows`;
  const cpuRow = (what: string, figure: keyof IdleCost): Row => ({
    ...row(`${name}: ${what}`, "% of a CPU", ours[figure], "release", release[figure], { atLeast: 0 }),
    // The row has no target, and both figures may be 0.
    ok: true,
  });
  return [
    row(`${name}: memory`, "flows/MB", ours.flowsPerMb, "release", release.flowsPerMb, { atLeast: 0.95 }),
    cpuRow("both gateways' processes", "cpuPercent"),
    limited(`${name}: CPU use above the release`, "% of a CPU", ours.cpuPercent - release.cpuPercent, 2),
    cpuRow("the whole machine", "machineCpuPercent"),
  ];
}

async function site(open: Open): Promise<Row[]> {
  process.env.ARCTIC_TEST_BUILT = "1";
  const seconds = 2 * numberFlag("seconds", values.seconds, 1);
  const [ours, release, metered, pinged] = await Promise.all([
    measureIdleSite(open, seconds, {}),
    measureIdleSite(open, seconds, { checkout: releaseCheckout() }),
    measureIdleSite(open, seconds, { isMetered: true }),
    measureIdleSite(open, seconds, { isMetered: true, isPinged: true }),
  ]);
  return [
    withBaseline(limited("an idle site: traffic in a month", "MB", ours.monthlyMb, 300), "release", release.monthlyMb),
    limited("the same with `ARCTIC_METERED=on`", "MB", metered.monthlyMb, 100),
    limited(`the same, with a ping every ${PING_EVERY_S} s`, "MB", pinged.monthlyMb, 200),
    row("an idle site: CPU time", "% of a CPU", ours.cpuPercent, "release", release.cpuPercent, {
      atMost: 1,
      limit: 1.25,
    }),
  ];
}

const rows: Row[] = [];
for (const name of choiceFlag("part", values.part, ["lan", "idle", "site"] as const))
  rows.push(...(await withTestbeds(PARTS[name])));
report(rows);
