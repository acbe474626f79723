import type { Peer } from "@arctic/agent/client";
import { useEffect, useRef, useState } from "preact/hooks";
import { lossText, millisText, rateText } from "../parts/format.ts";
import { nameOf, type Path, peerState } from "../state/findings.ts";

/** With more peers, only paths that services use are drawn, and names turn with the circle. */
const DENSE_ABOVE = 12;
const HIGH_LOSS = 0.02;
const LABEL_MARGIN = 120;

interface Position {
  readonly peer: Peer;
  readonly x: number;
  readonly y: number;
  /** In degrees, clockwise from the top. */
  readonly angle: number;
}

/** The peers on a circle, and the paths between them: thicker with more traffic, colored if something is wrong. */
export function ClusterMap({ peers, paths }: { readonly peers: readonly Peer[]; readonly paths: readonly Path[] }) {
  const [frame, width] = useWidth();
  const isDense = peers.length > DENSE_ABOVE;
  const height = Math.min(isDense ? 640 : 420, Math.max(280, width * (isDense ? 0.9 : 0.55)));
  const positions = layOut(peers, width, height, isDense);
  const positionById = new Map(positions.map((position) => [position.peer.id as string, position]));
  const shown = paths.filter(
    ({ flowsOpen, bitsPerSecond, loss }) => !isDense || flowsOpen > 0 || bitsPerSecond > 0 || (loss ?? 0) > HIGH_LOSS,
  );
  return (
    <figure class="map" ref={frame} aria-label="Map of the sites">
      {/* biome-ignore lint/a11y/noSvgWithoutTitle: the figure has a label, and each site and path its own. */}
      <svg width={width} height={height}>
        {shown.map((path) => {
          const [from, to] = [positionById.get(path.a), positionById.get(path.b)];
          return from === undefined || to === undefined ? null : (
            <Line key={`${path.a} ${path.b}`} from={from} to={to} path={path} hasText={!isDense && width > 560} />
          );
        })}
        {positions.map((position) => (
          <Site key={position.peer.id} position={position} isDense={isDense} />
        ))}
      </svg>
      <ul class="unseen" aria-label="Paths between the sites">
        {shown.map((path) => (
          <li
            key={`${path.a} ${path.b}`}
          >{`${nameOf(peers, path.a)} and ${nameOf(peers, path.b)}: ${textOf(path)}`}</li>
        ))}
      </ul>
    </figure>
  );
}

function Line({ from, to, path, hasText }: { from: Position; to: Position; path: Path; hasText: boolean }) {
  const isBusy = path.bitsPerSecond > 0;
  const tone = path.state === "unreachable" ? "bad" : (path.loss ?? 0) > HIGH_LOSS ? "warn" : isBusy ? "busy" : "calm";
  const thickness = isBusy ? Math.min(7, 1.5 + Math.log10(1 + path.bitsPerSecond / 10_000)) : 1.5;
  // Away from the middle, where all lines cross.
  const [x, y] = [from.x * 0.6 + to.x * 0.4, from.y * 0.6 + to.y * 0.4];
  return (
    <g class={`path ${tone}`}>
      <line x1={from.x} y1={from.y} x2={to.x} y2={to.y} stroke-width={thickness}>
        <title>{`${from.peer.name} – ${to.peer.name}: ${textOf(path)}`}</title>
      </line>
      {hasText && path.rttMs !== undefined && (
        <text x={x} y={y} text-anchor="middle" dominant-baseline="middle">
          {isBusy ? `${millisText(path.rttMs)} · ${rateText(path.bitsPerSecond)}` : millisText(path.rttMs)}
        </text>
      )}
    </g>
  );
}

function Site({ position: { peer, x, y, angle }, isDense }: { position: Position; isDense: boolean }) {
  const isRight = angle < 180;
  const turned = isDense
    ? { transform: `rotate(${isRight ? angle - 90 : angle + 90} ${x} ${y})`, x: x + (isRight ? 12 : -12), y: y + 4 }
    : { x, y: y + (angle > 90 && angle < 270 ? 30 : -18) };
  const anchor = isDense ? (isRight ? "start" : "end") : "middle";
  return (
    <a
      class={`site ${peerState(peer)}`}
      href={`#/peers/${peer.id}`}
      aria-label={`${peer.name}, ${peer.is_local ? "this peer" : peerState(peer)}`}
    >
      <circle cx={x} cy={y} r={isDense ? 5 : 9} />
      <text {...turned} text-anchor={anchor}>
        {peer.name}
      </text>
    </a>
  );
}

function layOut(peers: readonly Peer[], width: number, height: number, isDense: boolean): Position[] {
  const margin = isDense ? LABEL_MARGIN : 60;
  const [radiusX, radiusY] = [Math.max(60, width / 2 - margin), Math.max(60, height / 2 - (isDense ? margin : 45))];
  const round = Math.min(radiusX, radiusY);
  const positions = peers.map((peer, index) => {
    // Two sites are beside each other, and not above.
    const angle = ((index / peers.length) * 360 + (peers.length === 2 ? 270 : 0)) % 360;
    const radians = ((angle - 90) / 180) * Math.PI;
    return {
      peer,
      angle,
      x: width / 2 + Math.cos(radians) * (isDense ? round : Math.min(radiusX, round * 1.9)),
      y: Math.sin(radians) * (isDense ? round : radiusY),
    };
  });
  // Three sites reach further up than down.
  const heights = positions.map(({ y }) => y);
  const middle = (Math.min(...heights) + Math.max(...heights)) / 2;
  return positions.map((position) => ({ ...position, y: position.y - middle + height / 2 }));
}

function textOf({ state, rttMs, loss, bitsPerSecond, flowsOpen }: Path): string {
  const parts = [
    state,
    ...(rttMs === undefined ? [] : [`${millisText(rttMs)} round trip`]),
    ...(loss === undefined ? [] : [`${lossText(loss)} retransmitted`]),
    ...(flowsOpen === 0 && bitsPerSecond === 0 ? [] : [`${rateText(bitsPerSecond)}, ${flowsOpen} connections`]),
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
