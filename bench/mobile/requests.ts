import type { Open } from "../dataplane/testbeds.ts";
import { measure } from "../office/measure.ts";
import type { OfficeTestbed } from "../office/testbeds.ts";
import { type Beside, isPlain, WAY_TITLES } from "../office/trials.ts";
import { figure, limited, type Row, row, verdictSuffix } from "../support/report.ts";
import { parseLine } from "../wan/lines.ts";
import { plainTestbed, wanTestbed } from "../wan/testbed.ts";
import type { Flags, Way } from "./flags.ts";
import { captionedTable, type PartResult, quantile, Runs } from "./runs.ts";
import { openTestbed } from "./testbeds.ts";

/** Measures 40 connections with small requests on a lossy uplink: their response times, and the gateways' CPU time. */

const TITLES = {
  meanMs: "mean, ms",
  p99Ms: "p99, ms",
  downloadMbit: "download, Mbit/s",
  uplinkMbit: "uplink traffic, Mbit/s",
  cpuUs: "CPU time per request, µs",
} as const;
type Figure = keyof typeof TITLES;

const LINE = parseLine("100,1,50,100");
const DEFAULT_SECONDS = 8;
const WARM_UP_S = 5;
const MAX_WAIT = { ratio: 1.1, addedMs: 3 };
/** Without loss repair in both directions, more than one request in a hundred waits for a retransmission. */
const MAX_P99_RATIO = 0.6;
const MAX_CPU_RATIO = 0.5;

export async function measureRequests(open: Open, flags: Flags): Promise<PartResult> {
  const { loads = ["none", "download"], seconds = DEFAULT_SECONDS, release } = flags;
  const ways = flags.ways ?? ["arctic", "bbr", "cubic", ...(release === undefined ? [] : ["release" as const])];
  const besides = loads.filter((load) => load !== "upload");
  const start = (way: Way) =>
    isPlain(way) ? plainTestbed(LINE) : wanTestbed(LINE, way === "release" ? release : undefined);
  const contenders = await Promise.all(
    ways.map(async (way) => ({ way, testbed: await openTestbed(open, start(way)) })),
  );
  // Other CPU load increases the response times. Only plain routing is light enough to run concurrently.
  const batches = [...Map.groupBy(contenders, ({ way }) => (isPlain(way) ? "plain" : way)).values()];
  const runs = new Runs(TITLES);
  for (let run = 0; run < flags.runs; run += 1)
    for (const beside of besides)
      for (const batch of batches) {
        // No target needs the release's figures during a download.
        const needed = batch.filter(({ way }) => way !== "release" || beside === "none" || flags.ways !== undefined);
        await Promise.all(
          needed.map(({ way, testbed }) =>
            runs.add(trialName(beside, way), () => measureTrial(testbed, beside, way, seconds)),
          ),
        );
      }
  await Promise.all(contenders.map(({ testbed }) => testbed.destroy()));
  return {
    targets: [...besides.flatMap((beside) => waitTarget(runs, beside)), ...tailTarget(runs), ...cpuTarget(runs)],
    tables: [
      ...comparisonTable(runs, besides),
      ...runs.table("Each trial of the 40 connections. During a download, the CPU time includes that of the download."),
    ],
  };
}

const situationName = (beside: Beside): string => `40 connections ${beside === "none" ? "alone" : "during a download"}`;
const trialName = (beside: Beside, way: Way): string => `${situationName(beside)}, ${way}`;

async function measureTrial(
  testbed: OfficeTestbed,
  beside: Beside,
  way: Way,
  seconds: number,
): Promise<Record<Figure, number>> {
  const trial = { line: LINE, work: "desks", beside, way, hasCall: false } as const;
  const [measured] = await measure(testbed, trial, { warmUpS: WARM_UP_S, seconds });
  if (measured === undefined) throw new Error("the trial has no figures");
  const { waitsMs, downloadMbit, downMbit, upMbit, gatewayCpuS } = measured;
  return {
    meanMs: waitsMs.reduce((sum, ms) => sum + ms, 0) / waitsMs.length,
    p99Ms: quantile(waitsMs, 0.99),
    downloadMbit,
    uplinkMbit: downMbit + upMbit,
    cpuUs: isPlain(way) ? Number.NaN : (gatewayCpuS * 1e6) / waitsMs.length,
  };
}

/** Returns the lower figure of CUBIC and BBR, or undefined if a trial for the comparison has not run. */
function bestBaselineMs(runs: Runs<Figure>, beside: Beside, name: Figure): number | undefined {
  const rivals = [trialName(beside, "bbr"), trialName(beside, "cubic")].filter((trial) => runs.has(trial));
  if (!runs.has(trialName(beside, "arctic")) || rivals.length === 0) return undefined;
  return Math.min(...rivals.map((trial) => runs.median(trial, name)));
}

function waitTarget(runs: Runs<Figure>, beside: Beside): Row[] {
  const bestMs = bestBaselineMs(runs, beside, "meanMs");
  if (bestMs === undefined) return [];
  const meanMs = runs.median(trialName(beside, "arctic"), "meanMs");
  const goalMs = bestMs * MAX_WAIT.ratio + MAX_WAIT.addedMs;
  return [limited(`${situationName(beside)}: mean response time`, "ms", meanMs, goalMs)];
}

function tailTarget(runs: Runs<Figure>): Row[] {
  const bestMs = bestBaselineMs(runs, "none", "p99Ms");
  if (bestMs === undefined) return [];
  const p99Ms = runs.median(trialName("none", "arctic"), "p99Ms");
  return [row(`${situationName("none")}: p99`, "ms", p99Ms, "plain routing", bestMs, { atMost: MAX_P99_RATIO })];
}

function cpuTarget(runs: Runs<Figure>): Row[] {
  const arctic = trialName("none", "arctic");
  const release = trialName("none", "release");
  if (!runs.has(arctic) || !runs.has(release)) return [];
  const name = `${situationName("none")}: CPU time per request`;
  const target = { atMost: MAX_CPU_RATIO, limit: 1.1 };
  return [row(name, "µs", runs.median(arctic, "cpuUs"), "release", runs.median(release, "cpuUs"), target)];
}

function comparisonTable(runs: Runs<Figure>, besides: readonly Beside[]): string[] {
  const ways = (["arctic", "cubic", "bbr", "release"] as const).filter((way) =>
    besides.some((beside) => runs.has(trialName(beside, way))),
  );
  const cellsOf = (beside: Beside, ...names: Figure[]): string[] =>
    ways.map((way) => {
      const trial = trialName(beside, way);
      const hasFigures = runs.has(trial) && !(isPlain(way) && names.includes("cpuUs"));
      return hasFigures ? names.map((name) => runs.cell(trial, name)).join(" / ") : "";
    });
  const waitRow = (title: string, beside: Beside): string[] => {
    const verdicts = [
      ...waitTarget(runs, beside).map((one) => `goal ${figure(one.rival_value)}${verdictSuffix(one)}`),
      ...(beside === "none" ? tailTarget(runs) : []).map(
        (one) => `limit ${figure(MAX_P99_RATIO * one.rival_value)}${verdictSuffix(one)}`,
      ),
    ];
    return [`${title}: mean wait / p99, ms`, ...cellsOf(beside, "meanMs", "p99Ms"), verdicts.join(" / ")];
  };
  const cpuVerdict = cpuTarget(runs).map((one) => `ratio ${one.ratio.toFixed(2)}${verdictSuffix(one)}`);
  const body = [
    waitRow("alone", "none"),
    waitRow("during a download", "download"),
    ["that download, Mbit/s", ...cellsOf("download", "downloadMbit")],
    ["alone: CPU time for a request, µs", ...cellsOf("none", "cpuUs"), ...cpuVerdict],
  ].filter(([, ...cells]) => cells.some((cell) => cell !== ""));
  const head = ["40 connections", ...ways.map((way) => WAY_TITLES[way]), "target"];
  return captionedTable("The response times of 40 interactive connections.", head, body);
}
