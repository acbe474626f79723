import { figure, markdownTable } from "../support/report.ts";
import { nameOf } from "../wan/lines.ts";
import type { Measured } from "./measure.ts";
import { type Figures, figuresOf, type Results } from "./results.ts";
import { isOutrun, verdictsOf } from "./targets.ts";
import { type Case, caseName, isPlain, type Situation, WAY_TITLES, WAYS } from "./trials.ts";
import { WORK_TITLES } from "./works.ts";

/** Formats the tables for README.md, and the output line for a single trial. */

const CAPTIONS = {
  none: "Each workload alone: mean / p90 response time in ms, and a call's packet loss. _Samples_ is the number of Arctic's samples.",
  download:
    "Each workload during a download: the same figures, followed by _at_ and the download's rate in Mbit/s. A baseline in parentheses reaches less than half of Arctic's download rate, so its response times set no target. CUBIC is not run on paths where loss keeps it far below that rate.",
};

export function tablesOf(situations: readonly Situation[], results: Results): string[] {
  return [...Map.groupBy(situations, ({ beside }) => beside)].flatMap(([beside, rows]) => {
    const ways = WAYS.filter((way) => rows.some((situation) => results.of({ ...situation, way }) !== undefined));
    const body = rows.map((situation, at) => [
      situation.line === rows[at - 1]?.line ? "" : nameOf(situation.line),
      WORK_TITLES[situation.work],
      ...ways.map((way) => cellOf({ ...situation, way }, results)),
      results.of({ ...situation, way: "arctic" })?.samples.toLocaleString("en-US") ?? "",
      missesOf(situation, results),
    ]);
    const head = ["WAN path", "workload", ...ways.map((way) => WAY_TITLES[way]), "samples", "missed"];
    return ways.length === 0 ? [] : [CAPTIONS[beside], markdownTable(head, body)];
  });
}

export function progressOf(one: Case, measured: Measured): string {
  const figures = figuresOf([measured]);
  const parts = [
    `${figures.samples} samples`,
    `mean ${figure(figures.meanMs.value)} ms`,
    `p90 ${figure(figures.p90Ms.value)} ms`,
    ...(one.work === "call" ? [`lost ${lostOf(figures)}`] : []),
    ...(one.beside === "none" ? [] : [`download ${figure(measured.downloadMbit)} Mbit/s`]),
    `WAN traffic ${figure(figures.downMbit * 125)} kB/s down and ${figure(figures.upMbit * 125)} kB/s up`,
    `CPU load ${measured.processors.toFixed(2)}`,
  ];
  return `${caseName(one)}: ${parts.join(", ")}`;
}

function cellOf(one: Case, results: Results): string {
  const figures = results.of(one);
  if (figures === undefined) return "";
  if (figures.samples === 0) return "failed";
  const waits = [figures.meanMs, figures.p90Ms].map(({ value }) => figure(Math.round(value))).join(" / ");
  const lost = one.work === "call" ? `, ${lostOf(figures)}` : "";
  const text = `${waits}${lost}${one.beside === "none" ? "" : ` at ${figure(figures.downloadMbit.value)}`}`;
  return isPlain(one.way) && isOutrun(one, results) ? `(${text})` : text;
}

const lostOf = ({ lostPercent }: Figures): string => `${lostPercent.value.toFixed(1)} %`;

function missesOf(situation: Situation, results: Results): string {
  const verdicts = verdictsOf(situation, results);
  if (verdicts.length === 0) return "no target";
  return verdicts.flatMap(({ what, row }) => (row.ok ? [] : what)).join(", ");
}
