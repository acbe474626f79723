import type { Overview } from "@arctic/client";
import { countText, rateText } from "@arctic/client/portable";
import { siteState } from "@arctic/controlplane";
import { useEffect, useRef, useState } from "preact/hooks";
import { lossText, millisText } from "../parts/format.ts";
import { type Path, totalRateOf } from "../state/paths.ts";

type SiteSummary = Overview["sites"][number];

const TONES = { idle: "calm", busy: "busy", lossy: "warn", broken: "bad" } as const;
const MARGIN = { x: 60, y: 45 };

interface Position {
  readonly site: SiteSummary;
  readonly x: number;
  readonly y: number;
  /** In degrees, clockwise from the top. */
  readonly angle: number;
}

/**
 * Draws the sites on a circle, and the paths between them. A path is thicker with more traffic, and colored if it has a
 * problem.
 */
export function ClusterMap({
  sites,
  paths,
}: {
  readonly sites: readonly SiteSummary[];
  readonly paths: readonly Path[];
}) {
  const [frame, width] = useWidth();
  const height = Math.min(420, Math.max(280, width * 0.55));
  // Sort by name, so that a site keeps its position when its state changes.
  const sorted = sites.toSorted((a, b) => a.name.localeCompare(b.name, undefined, { numeric: true }));
  const positions = layOut(sorted, width, height);
  const positionById = new Map<string, Position>(positions.map((position) => [position.site.id, position]));
  const lines = paths.flatMap((path) => {
    const ends = [path.reporter_id, path.peer_id].sort();
    const [from, to] = ends.map((id) => positionById.get(id));
    const via = positionById.get(path.relay_id ?? "");
    return from === undefined || to === undefined ? [] : { key: ends.join(" "), from, to, via, path };
  });
  const labels = width > 560 ? placeLabels(lines, positions) : [];
  return (
    <figure class="map" ref={frame} aria-label="Map of the sites">
      {/* biome-ignore lint/a11y/noSvgWithoutTitle: the figure has a label, and each site and path its own. */}
      <svg width={width} height={height}>
        {lines.map(({ key, ...line }) => (
          <Line key={key} {...line} />
        ))}
        {labels.map(({ x, y, text }) => (
          <text key={`${x} ${y}`} class="path-label" x={x} y={y} text-anchor="middle" dominant-baseline="middle">
            {text}
          </text>
        ))}
        {positions.map((position) => (
          <SiteMark key={position.site.id} position={position} />
        ))}
      </svg>
      <ul class="unseen" aria-label="Paths between the sites">
        {lines.map(({ key, from, to, via, path }) => (
          <li key={key}>{`${from.site.name} and ${to.site.name}: ${textOf(path, via)}`}</li>
        ))}
      </ul>
    </figure>
  );
}

interface LineProps {
  readonly from: Position;
  readonly to: Position;
  /** The relay. A relayed path is dotted, and bends towards its relay. */
  readonly via: Position | undefined;
  readonly path: Path;
}

function Line({ from, to, via, path }: LineProps) {
  const rate = totalRateOf(path);
  const thickness = Math.min(7, 1.5 + Math.log10(1 + rate / 10_000));
  const title = <title>{`${from.site.name} – ${to.site.name}: ${textOf(path, via)}`}</title>;
  return (
    <g class={`path ${TONES[path.condition ?? "idle"]}`}>
      {via === undefined ? (
        <line x1={from.x} y1={from.y} x2={to.x} y2={to.y} stroke-width={thickness}>
          {title}
        </line>
      ) : (
        <path
          d={`M ${from.x} ${from.y} C ${via.x} ${via.y} ${via.x} ${via.y} ${to.x} ${to.y}`}
          stroke-width={thickness}
        >
          {title}
        </path>
      )}
    </g>
  );
}

interface Label {
  readonly x: number;
  readonly y: number;
  readonly text: string;
}

/** The places that a label tries, as shares of its path's length. */
const LABEL_SHARES = [0.5, 0.38, 0.62, 0.26, 0.74];
/** In pixels. */
const LETTER = { width: 7.5, height: 18 };

/** Gives each path's label a free place on its path, the busiest first. A path that finds none has only its tooltip. */
function placeLabels(lines: readonly LineProps[], sites: readonly Position[]): Label[] {
  const taken: Label[] = sites.flatMap(({ x, y, site }) =>
    [-18, 0, 26].map((dy) => ({ x, y: y + dy, text: site.name })),
  );
  const isFree = (label: Label): boolean =>
    taken.every(
      ({ x, y, text }) =>
        Math.abs(x - label.x) > ((text.length + label.text.length) * LETTER.width) / 2 ||
        Math.abs(y - label.y) > LETTER.height,
    );
  const measured = lines.filter(({ path }) => path.rtt_ms !== undefined && path.condition !== "broken");
  return measured
    .toSorted((a, b) => totalRateOf(b.path) - totalRateOf(a.path))
    .flatMap((line) => {
      const rate = totalRateOf(line.path);
      const text = [millisText(line.path.rtt_ms), ...(rate > 0 ? [rateText(rate)] : [])].join(" · ");
      const label = LABEL_SHARES.map((share) => ({ ...pointOn(line, share), text })).find(isFree);
      if (label !== undefined) taken.push(label);
      return label ?? [];
    });
}

/** A relayed path is a cubic Bézier curve whose two control points are its relay. */
function pointOn({ from, to, via }: LineProps, share: number): Pick<Label, "x" | "y"> {
  const rest = 1 - share;
  const along = (axis: "x" | "y"): number =>
    via === undefined
      ? rest * from[axis] + share * to[axis]
      : rest ** 3 * from[axis] + 3 * rest * share * via[axis] + share ** 3 * to[axis];
  return { x: along("x"), y: along("y") };
}

function SiteMark({ position: { site, x, y, angle } }: { position: Position }) {
  return (
    <a class={`site ${siteState(site)}`} href={`#/peers/${site.id}`} aria-label={`${site.name}, ${siteState(site)}`}>
      <circle cx={x} cy={y} r={9} />
      <text x={x} y={y + (angle > 90 && angle < 270 ? 30 : -18)} text-anchor="middle">
        {site.name || site.id}
      </text>
    </a>
  );
}

function layOut(sites: readonly SiteSummary[], width: number, height: number): Position[] {
  const radiusX = Math.max(60, width / 2 - MARGIN.x);
  const radiusY = Math.max(60, height / 2 - MARGIN.y);
  const round = Math.min(radiusX, radiusY);
  const positions = sites.map((site, index) => {
    // Place two sites side by side instead of one above the other.
    const angle = ((index / sites.length) * 360 + (sites.length === 2 ? 270 : 0)) % 360;
    const radians = ((angle - 90) / 180) * Math.PI;
    return {
      site,
      angle,
      x: width / 2 + Math.cos(radians) * Math.min(radiusX, round * 1.9),
      y: Math.sin(radians) * radiusY,
    };
  });
  // Center the sites vertically. Three sites, for example, extend further up than down.
  const heights = positions.map(({ y }) => y);
  const middle = (Math.min(...heights) + Math.max(...heights)) / 2;
  return positions.map((position) => ({ ...position, y: position.y - middle + height / 2 }));
}

function textOf(path: Path, via: Position | undefined): string {
  const { state, condition, rtt_ms, loss, flows_open } = path;
  if (condition === "broken") return condition;
  const rate = totalRateOf(path);
  const parts = [
    condition ?? state,
    ...(via === undefined ? [] : [`via ${via.site.name}`]),
    ...(rtt_ms === undefined ? [] : [`${millisText(rtt_ms)} round trip`]),
    ...(loss === undefined ? [] : [`${lossText(loss)} lost`]),
    ...(rate === 0 ? [] : [rateText(rate)]),
    ...(flows_open === 0 ? [] : [countText(flows_open, "connection")]),
  ];
  return parts.join(", ");
}

function useWidth() {
  const frame = useRef<HTMLElement>(null);
  const [width, setWidth] = useState(720);
  useEffect(() => {
    if (frame.current === null) return undefined;
    const observer = new ResizeObserver(([entry]) => setWidth(Math.max(280, entry?.contentRect.width ?? 720)));
    observer.observe(frame.current);
    return () => observer.disconnect();
  }, []);
  return [frame, width] as const;
}
