import { rateText } from "@arctic/client/portable";
import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";

/** The rates in both directions at a moment, in bits per second. */
export interface Sample {
  /** Milliseconds since the epoch. */
  readonly at: number;
  readonly values: readonly [number, number];
}

const HEIGHT = 180;
const SHOWN_SECONDS = 300;

export function TrafficChart({
  samples,
  isCurrent,
  names,
}: {
  readonly samples: readonly Sample[];
  /** False if the last sample is old. */
  readonly isCurrent: boolean;
  readonly names: readonly [string, string];
}) {
  const frame = useRef<HTMLDivElement>(null);
  const chart = useRef<uPlot>(undefined);
  useEffect(() => {
    const element = frame.current;
    if (element === null) return undefined;
    const plot = new uPlot(optionsFor(element, names), dataOf(samples), element);
    chart.current = plot;
    const observer = new ResizeObserver(() => plot.setSize({ width: element.clientWidth, height: HEIGHT }));
    observer.observe(element);
    return () => {
      observer.disconnect();
      plot.destroy();
    };
  }, []);
  useEffect(() => chart.current?.setData(dataOf(samples)), [samples]);
  const last = isCurrent ? samples.at(-1)?.values : undefined;
  return (
    <>
      <div class="chart" ref={frame} aria-hidden="true" />
      <p class="legend">
        {names.map((name, index) => (
          <span key={name} class={`series-${index}`}>{`${last ? rateText(last[index] ?? 0) : "no rate"} ${name}`}</span>
        ))}
      </p>
    </>
  );
}

function dataOf(samples: readonly Sample[]): uPlot.AlignedData {
  return [
    samples.map(({ at }) => at / 1000),
    samples.map(({ values }) => values[0]),
    samples.map(({ values }) => values[1]),
  ];
}

/** Returns the time at which the chart ends: the last sample, or now if there are no samples. */
function endAt(last: number | null): number {
  return last ?? Date.now() / 1000;
}

/** Returns the chart's options. The colors come from the page, so they suit both dark and light mode. */
function optionsFor(element: HTMLElement, names: readonly [string, string]): uPlot.Options {
  const style = getComputedStyle(element);
  const colorOf = (name: string) => () => style.getPropertyValue(name);
  const axis = { stroke: () => style.color, grid: { stroke: colorOf("--grid"), width: 1 }, ticks: { show: false } };
  return {
    width: element.clientWidth,
    height: HEIGHT,
    legend: { show: false },
    cursor: { show: false },
    scales: {
      x: { range: (_, __, last) => [endAt(last) - SHOWN_SECONDS, endAt(last)] },
      y: { range: (_, __, most) => [0, Math.max(most * 1.1, 1_000)] },
    },
    axes: [
      { ...axis, space: 100, values: (_, splits) => splits.map((at) => new Date(at * 1000).toLocaleTimeString()) },
      { ...axis, size: 80, values: (_, splits) => splits.map(rateText) },
    ],
    series: [
      {},
      ...names.map((label, index) => ({
        label,
        stroke: colorOf(`--series-${index}`),
        width: 2,
        points: { show: false },
      })),
    ],
  };
}
