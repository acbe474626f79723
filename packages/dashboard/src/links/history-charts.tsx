/** Draws a link's round trip, loss and throughput over time. Outages and gaps are shaded, and no line crosses a gap. */

import type { LinkPoint } from "@arctic/client";
import { rateText } from "@arctic/client/portable";
import { useEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { lossText, millisText, timeText } from "../parts/format.ts";

interface ChartKind {
  readonly title: string;
  readonly series: readonly { readonly label: string; readonly field: Exclude<keyof LinkPoint, "at"> }[];
  readonly format: (value: number) => string;
  /** The axis reaches at least this value, so that noise does not look like trouble. */
  readonly minTop: number;
}

const CHARTS: readonly ChartKind[] = [
  {
    title: "Round trip",
    series: [
      { label: "mean", field: "rtt_ms" },
      { label: "worst", field: "worst_rtt_ms" },
    ],
    format: millisText,
    minTop: 10,
  },
  { title: "Loss", series: [{ label: "lost", field: "loss" }], format: lossText, minTop: 0.02 },
  {
    title: "Throughput",
    series: [
      { label: "sent", field: "sent_bps" },
      { label: "received", field: "received_bps" },
    ],
    format: rateText,
    minTop: 1_000,
  },
];

const HEIGHT = 140;
const DAY_SECONDS = 86_400;

interface Timeline {
  readonly points: readonly LinkPoint[];
  /** The end of the last point. */
  readonly until: string;
}

export function HistoryCharts({ points, until }: Timeline) {
  const [hovered, setHovered] = useState<LinkPoint>();
  return (
    <div class="link-charts">
      {CHARTS.map((kind) => (
        <Chart key={kind.title} kind={kind} points={points} until={until} hovered={hovered} onHover={setHovered} />
      ))}
      <p class="legend">
        <span class="shade outage">outage</span>
        <span class="shade gap">no data</span>
        {hovered !== undefined && <time dateTime={hovered.at}>{timeText(hovered.at)}</time>}
      </p>
    </div>
  );
}

interface ChartProps extends Timeline {
  readonly kind: ChartKind;
  readonly hovered: LinkPoint | undefined;
  readonly onHover: (point: LinkPoint | undefined) => void;
}

function Chart(props: ChartProps) {
  const { kind, points, hovered } = props;
  const frame = useRef<HTMLDivElement>(null);
  const isMeasured = kind.series.some(({ field }) => points.some((point) => point[field] !== undefined));
  useEffect(() => {
    const element = frame.current;
    if (element === null) return undefined;
    const edges = edgesOf(props);
    const middles = points.map((_, index) => ((edges[index] ?? 0) + (edges[index + 1] ?? 0)) / 2);
    const values = kind.series.map(({ field }) => points.map((point) => point[field] ?? null));
    const plot = new uPlot(optionsFor(element, props), [middles, ...values], element);
    const observer = new ResizeObserver(() => plot.setSize({ width: element.clientWidth, height: HEIGHT }));
    observer.observe(element);
    return () => {
      observer.disconnect();
      plot.destroy();
    };
  }, [points]);
  const valueText = (value: number | undefined): string => (value === undefined ? "–" : kind.format(value));
  return (
    <div>
      <p class="legend">
        <strong>{kind.title}</strong>
        {!isMeasured && <em class="hint">not measured by this gateway</em>}
        {isMeasured &&
          kind.series.map(({ label, field }, index) => (
            <span key={field} class={`series-${index}`}>
              {hovered === undefined ? label : `${label} ${valueText(hovered[field])}`}
            </span>
          ))}
      </p>
      {isMeasured && <div class="link-chart" ref={frame} aria-hidden="true" />}
    </div>
  );
}

/** The start of each point and the end of the last one, in seconds since the epoch. */
function edgesOf({ points, until }: Timeline): number[] {
  return [...points.map(({ at }) => at), until].map((at) => Date.parse(at) / 1000);
}

function optionsFor(element: HTMLElement, props: ChartProps): uPlot.Options {
  const { kind, points, onHover } = props;
  const edges = edgesOf(props);
  const style = getComputedStyle(element);
  const colorOf = (name: string) => () => style.getPropertyValue(name);
  const axis = { stroke: () => style.color, grid: { stroke: colorOf("--grid"), width: 1 }, ticks: { show: false } };
  return {
    width: element.clientWidth,
    height: HEIGHT,
    legend: { show: false },
    cursor: { y: false, drag: { x: false }, points: { show: false }, sync: { key: "link-history" } },
    scales: {
      x: { range: () => [edges[0] ?? 0, edges.at(-1) ?? 0] },
      y: { range: (_, __, most) => [0, Math.max(most * 1.1, kind.minTop)] },
    },
    axes: [
      { ...axis, size: 30, space: 90, values: (_, splits, __, ___, step) => splits.map((at) => tickText(at, step)) },
      { ...axis, size: 90, values: (_, splits) => splits.map((value) => kind.format(value)) },
    ],
    series: [
      {},
      ...kind.series.map(({ label, field }, index) => ({
        label,
        stroke: colorOf(`--series-${index}`),
        width: 1.5,
        points: { show: false, size: 4, filter: () => isolatedIndexes(points, field) },
      })),
    ],
    hooks: {
      drawClear: [(plot) => shade(plot, points, edges, style)],
      setCursor: [({ cursor }) => onHover(points[cursor.idx ?? -1])],
    },
  };
}

function tickText(seconds: number, stepSeconds: number): string {
  const date = new Date(seconds * 1000);
  const isDay = stepSeconds >= DAY_SECONDS || date.getHours() + date.getMinutes() === 0;
  return date.toLocaleString(undefined, isDay ? { month: "short", day: "numeric" } : { timeStyle: "short" });
}

/** Returns the indexes of values without a neighbour. No line passes through them, so they are drawn as dots. */
function isolatedIndexes(points: readonly LinkPoint[], field: keyof LinkPoint): number[] {
  const has = (index: number): boolean => points[index]?.[field] !== undefined;
  return [...points.keys()].filter((index) => has(index) && !has(index - 1) && !has(index + 1));
}

/** Shades each point that contains an outage or a gap. */
function shade(plot: uPlot, points: readonly LinkPoint[], edges: readonly number[], style: CSSStyleDeclaration): void {
  const { ctx, bbox } = plot;
  const xOf = (index: number): number => Math.round(plot.valToPos(edges[index] ?? 0, "x", true));
  ctx.save();
  for (const [index, { down_seconds, gap_seconds }] of points.entries()) {
    if (down_seconds === 0 && gap_seconds === 0) continue;
    ctx.fillStyle = style.getPropertyValue(down_seconds > 0 ? "--outage" : "--gap");
    ctx.fillRect(xOf(index), bbox.top, Math.max(1, xOf(index + 1) - xOf(index)), bbox.height);
  }
  ctx.restore();
}
