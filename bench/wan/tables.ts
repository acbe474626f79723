import { figure, markdownTable, type Row, tableOf } from "../support/report.ts";
import { nameOf } from "./lines.ts";
import type { LineResult, Measured, Way } from "./ways.ts";

/** Formats the figures of all paths as tables for RESULTS.md. */

type Column = readonly [title: string, way: Way, cell: (measured: Measured) => string];

const rate = ({ mbit = Number.NaN }: Measured): string => figure(mbit);
const request = ({ requestMs = Number.NaN }: Measured): string => figure(Math.round(requestMs));
const shares = (measured: Measured): string => `${rate(measured)} / ${figure(measured.neighbourMbit ?? Number.NaN)}`;
const quality = ({ call }: Measured): string =>
  call === undefined
    ? "none"
    : `${call.medianMs.toFixed(0)} / ${call.p95Ms.toFixed(0)} / ${call.lostPercent.toFixed(1)}`;

const CONTENDERS = [
  ["Arctic", "arctic"],
  ["CUBIC", "cubic"],
  ["tuned BBR", "bbr"],
  ["kcptun", "kcptun"],
] as const;

const TABLES: Readonly<Record<string, readonly Column[]>> = {
  "One download beside the calls, in Mbit/s. The last columns have 20 downloads, and a request for 1 kB beside them.": [
    ...CONTENDERS.map(([title, way]): Column => [title, way, rate]),
    ["Arctic, no call", "arctic-alone", rate],
    ["Arctic, 20", "arctic-20", rate],
    ["request, ms", "arctic-20", request],
  ],
  "A call beside those downloads: median round trip in ms / p95 / lost packets in %.": [
    ["idle", "idle", quality],
    ...CONTENDERS.map(([title, way]): Column => [title, way, quality]),
    ["Arctic, 20", "arctic-20", quality],
  ],
  "One download and a neighbour's CUBIC download at the same time, in Mbit/s.": [
    ["Arctic / neighbour", "neighbour-arctic", shares],
    ["stock BBR / neighbour", "neighbour-bbr", shares],
  ],
};

export function tablesOf(results: readonly LineResult[], targets: readonly Row[]): string {
  const missed = targets.filter(({ ok }) => !ok);
  return [
    ...Object.entries(TABLES).flatMap(([caption, columns]) => captioned(caption, columns, results)),
    `${targets.length - missed.length} of ${targets.length} targets are met.`,
    ...(missed.length === 0 ? [] : [tableOf(missed)]),
  ].join("\n\n");
}

/** Omits the paths and contenders that did not run. */
function captioned(caption: string, all: readonly Column[], results: readonly LineResult[]): string[] {
  const columns = all.filter(([, way]) => results.some(({ byWay }) => way in byWay));
  const body = results
    .filter(({ byWay }) => columns.some(([, way]) => way in byWay))
    .map(({ line, byWay }) => [nameOf(line), ...columns.map(([, way, cell]) => cell(byWay[way] ?? {}))]);
  return body.length === 0 ? [] : [caption, markdownTable(["line", ...columns.map(([title]) => title)], body)];
}
