import { figure, markdownTable, type Row, summaryOf } from "../support/report.ts";
import { nameOf } from "./lines.ts";
import type { LineResult, Measured, Way } from "./ways.ts";

/** Formats the figures of all paths as tables for README.md. */

type Column = readonly [title: string, way: Way, cell: (measured: Measured) => string];

const rate = ({ mbit = Number.NaN }: Measured): string => figure(mbit);
const request = ({ requestMs = Number.NaN }: Measured): string => figure(Math.round(requestMs));
const shares = (measured: Measured): string => `${rate(measured)} / ${figure(measured.neighbourMbit ?? Number.NaN)}`;
const rateAndDelay = (measured: Measured): string =>
  `${rate(measured)} Mbit/s, ${figure(Math.round(measured.call?.medianMs ?? Number.NaN))} ms`;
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
  "The rate of one download, and the median round trip of a concurrent call.": CONTENDERS.filter(
    ([, way]) => way !== "kcptun",
  ).map(([title, way]): Column => [title, way, rateAndDelay]),
  "The rate of one download, in Mbit/s. The last two columns give the total rate of 20 downloads, and the time of a concurrent request for 1 kB.":
    [
      ...CONTENDERS.map(([title, way]): Column => [title, way, rate]),
      ["Arctic, no call", "arctic-alone", rate],
      ["Arctic, 20 downloads", "arctic-20", rate],
      ["request, ms", "arctic-20", request],
    ],
  "A call during those downloads: median round trip in ms / p95 in ms / packet loss in %.": [
    ["idle", "idle", quality],
    ...CONTENDERS.map(([title, way]): Column => [title, way, quality]),
    ["Arctic, 20 downloads", "arctic-20", quality],
  ],
  "The rates of one download and of a competing CUBIC download, in Mbit/s.": [
    ["Arctic / competitor", "neighbour-arctic", shares],
    ["stock BBR / competitor", "neighbour-bbr", shares],
  ],
};

export function tablesOf(results: readonly LineResult[], targets: readonly Row[]): string {
  return [
    ...Object.entries(TABLES).flatMap(([caption, columns]) => captioned(caption, columns, results)),
    ...summaryOf(targets),
  ].join("\n\n");
}

/** Omits the paths and contenders that did not run. */
function captioned(caption: string, all: readonly Column[], results: readonly LineResult[]): string[] {
  const columns = all.filter(([, way]) => results.some(({ byWay }) => way in byWay));
  const body = results
    .filter(({ byWay }) => columns.some(([, way]) => way in byWay))
    .map(({ line, byWay }) => [nameOf(line), ...columns.map(([, way, cell]) => cell(byWay[way] ?? {}))]);
  return body.length === 0 ? [] : [caption, markdownTable(["WAN path", ...columns.map(([title]) => title)], body)];
}
