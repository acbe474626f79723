import type { Open } from "../dataplane/testbeds.ts";
import { download, mbitOf, upload } from "../dataplane/traffic.ts";
import { waitsOf } from "../office/measure.ts";
import { type OfficeTestbed, serverOf } from "../office/testbeds.ts";
import { figure, type Row, row, verdictSuffix } from "../support/report.ts";
import { sideBySide } from "../support/side-by-side.ts";
import { wanTestbed } from "../wan/testbed.ts";
import type { Flags, Load, Way } from "./flags.ts";
import type { LatencyLine } from "./lines.ts";
import { captionedTable, type PartResult, quantile, Runs } from "./runs.ts";
import { allEnded, drainAndRewind, openTestbed, rewindWithTransfer } from "./testbeds.ts";

/** Measures a call and a shell during a download or an upload, through Arctic and with plain routing. */

const TITLES = {
  mbit: "rate, Mbit/s",
  callMs: "call, ms",
  callP95Ms: "call p95, ms",
  callLostPercent: "call lost, %",
  shellMs: "shell, ms",
  shellP95Ms: "shell p95, ms",
} as const;
type Figure = keyof typeof TITLES;

const DEFAULT_SECONDS = 20;
/** The call and the shell are measured from this second of the transfer on. */
const WARM_UP_S = 2;
const MIN_RATE_RATIO = 0.85;
/** The limit for a round trip is this multiple of its goal. */
const DELAY_LIMIT_FACTOR = 1.6;

export async function measureLatency(open: Open, flags: Flags): Promise<PartResult> {
  const { latencyLines, loads = ["download", "upload"], ways = ["arctic", "bbr"], seconds = DEFAULT_SECONDS } = flags;
  const runs = new Runs(TITLES);
  const measureLine = async (line: LatencyLine, index: number): Promise<void> => {
    const current = await openTestbed(open, wanTestbed(line));
    const release = ways.includes("release") ? await openTestbed(open, wanTestbed(line, flags.release)) : undefined;
    // Arctic's trials need more CPU, so only half of the uplinks run them at a time.
    const orderedWays = index % 2 === 0 ? ways : ways.toReversed();
    for (let run = 0; run < flags.runs; run += 1)
      for (const load of loads)
        for (const way of orderedWays) {
          const testbed = way === "release" && release !== undefined ? release : current;
          await runs.add(trialName(line, load, way), () => measureTrial(testbed, load, way, seconds));
        }
    await Promise.all([current.destroy(), release?.destroy()]);
  };
  const jobs = latencyLines.map((line, index) => ({ mbit: line.downMbit, run: () => measureLine(line, index) }));
  await sideBySide(jobs, flags.budgetMbit);
  return {
    targets: latencyLines.flatMap((line) => loads.flatMap((load) => targetsOf(runs, line, load))),
    tables: [
      ...comparisonTable(runs, latencyLines, loads),
      ...runs.table("A call and a shell during a transfer: the median round trip and its 95th percentile."),
    ],
  };
}

const trialName = ({ name }: LatencyLine, load: Load, way: Way): string => `${name}, ${load}, ${way}`;

async function measureTrial(
  testbed: OfficeTestbed,
  load: Load,
  way: Way,
  seconds: number,
): Promise<Record<Figure, number>> {
  const server = serverOf(way);
  const timing = { warmUpS: WARM_UP_S, seconds: seconds - WARM_UP_S };
  await drainAndRewind(testbed);
  const [mbit, call, shell] = await allEnded([
    transferMbit(testbed, load, server, seconds),
    waitsOf(testbed, "call", server, timing),
    waitsOf(testbed, "desk", server, timing),
    load === "none" ? undefined : rewindWithTransfer(testbed),
  ]);
  return {
    mbit,
    callMs: quantile(call.waitsMs, 0.5),
    callP95Ms: quantile(call.waitsMs, 0.95),
    callLostPercent: (100 * call.lost) / (call.lost + call.waitsMs.length),
    shellMs: quantile(shell.waitsMs, 0.5),
    shellP95Ms: quantile(shell.waitsMs, 0.95),
  };
}

async function transferMbit({ world }: OfficeTestbed, load: Load, server: string, seconds: number): Promise<number> {
  if (load === "none") return 0;
  return mbitOf(
    await (load === "upload" ? upload(world, server, seconds) : download(world, "client", server, seconds)),
  );
}

function targetsOf(runs: Runs<Figure>, line: LatencyLine, load: Load): Row[] {
  const arctic = trialName(line, load, "arctic");
  const bbr = trialName(line, load, "bbr");
  if (load === "none" || !runs.has(arctic) || !runs.has(bbr)) return [];
  const compare = (what: string, unit: string, name: Figure, target: Parameters<typeof row>[5]): Row =>
    row(`${line.name}, ${load}: ${what}`, unit, runs.median(arctic, name), "BBR", runs.median(bbr, name), target);
  const delay = { atMost: line.maxDelayRatio, limit: Number((DELAY_LIMIT_FACTOR * line.maxDelayRatio).toFixed(2)) };
  return [
    compare("call", "ms", "callMs", delay),
    compare("shell", "ms", "shellMs", delay),
    compare("rate", "Mbit/s", "mbit", { atLeast: MIN_RATE_RATIO, limit: 0.7 }),
  ];
}

function comparisonTable(runs: Runs<Figure>, lines: readonly LatencyLine[], loads: readonly Load[]): string[] {
  const cellOf = (one: Row): string =>
    `${figure(one.value)} / ${figure(one.rival_value)} / ${one.ratio.toFixed(2)}${verdictSuffix(one)}`;
  const body = lines.flatMap((line) =>
    loads.flatMap((load) => {
      const cells = targetsOf(runs, line, load).map(cellOf);
      return cells.length === 0 ? [] : [[`\`${line.name}\``, load, ...cells]];
    }),
  );
  const head = ["uplink", "transfer", TITLES.callMs, TITLES.shellMs, TITLES.mbit];
  return captionedTable("Each cell gives Arctic's figure / BBR's figure / their ratio.", head, body);
}
