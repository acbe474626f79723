import { figure, markdownTable, type Row, tableOf } from "../support/report.ts";
import { nameOf } from "../wan/lines.ts";
import type { Measured } from "./measure.ts";
import { type Figures, figuresOf, type Results } from "./results.ts";
import { isOutrun, verdictsOf } from "./targets.ts";
import { type Case, caseName, isPlain, type Situation, WAYS, type Way } from "./trials.ts";

/** Formats the tables for RESULTS.md, and the output line for a single trial. */

export const TITLES: Readonly<Record<Way, string>> = {
  cubic: "CUBIC",
  bbr: "BBR",
  arctic: "Arctic",
  lossless: "Arctic, no loss",
  release: "release",
};

const CAPTIONS = {
  none: "Each work alone: mean wait / p90 in ms, and a call's lost packets. _Samples_ are Arctic's.",
  download:
    "Beside a download: the same, and after _at_ the download's Mbit/s. A way in brackets gets under half of Arctic's rate, so its waits set no target. CUBIC does not run where loss keeps it far below that.",
};

export function tablesOf(situations: readonly Situation[], results: Results): string[] {
  return [...Map.groupBy(situations, ({ beside }) => beside)].flatMap(([beside, rows]) => {
    const ways = WAYS.filter((way) => rows.some((situation) => results.of({ ...situation, way }) !== undefined));
    const body = rows.map((situation, at) => [
      situation.line === rows[at - 1]?.line ? "" : nameOf(situation.line),
      situation.work,
      ...ways.map((way) => cellOf({ ...situation, way }, results)),
      results.of({ ...situation, way: "arctic" })?.samples.toLocaleString("en-US") ?? "",
      missesOf(situation, results),
    ]);
    const head = ["line", "work", ...ways.map((way) => TITLES[way]), "samples", "missed"];
    return ways.length === 0 ? [] : [CAPTIONS[beside], markdownTable(head, body)];
  });
}

export function summaryOf(targets: readonly Row[]): string[] {
  const missed = targets.filter(({ ok }) => !ok);
  const count = `${targets.length - missed.length} of ${targets.length} targets are met.`;
  return missed.length === 0 ? [count] : [count, tableOf(missed)];
}

export function progressOf(one: Case, measured: Measured): string {
  const figures = figuresOf([measured]);
  const parts = [
    `n ${figures.samples}`,
    `mean ${figure(figures.meanMs.value)} ms`,
    `p90 ${figure(figures.p90Ms.value)} ms`,
    ...(one.work === "call" ? [`lost ${lostOf(figures)}`] : []),
    ...(one.beside === "none" ? [] : [`download ${figure(measured.downloadMbit)} Mbit/s`]),
    `on the line ${figure(figures.downMbit * 125)} kB/s down and ${figure(figures.upMbit * 125)} up`,
    `load ${measured.processors.toFixed(2)}`,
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
  if (verdicts.length === 0) return "not judged";
  return verdicts.flatMap(({ what, row }) => (row.ok ? [] : what)).join(", ");
}
