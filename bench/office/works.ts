import type { Line } from "../../test/support/emulated-line.ts";

/** The kinds of office work, and how much of a line each needs. */

/** Requests over TCP. Each answer has `bytes`. */
export type Requests =
  /** Each open connection asks on a schedule. */
  | { readonly kind: "paced"; readonly bytes: number; readonly connections: number; readonly everyMs: number }
  /** One open connection asks again as soon as it has its answer. */
  | { readonly kind: "serial"; readonly bytes: number }
  /** Each request opens a connection of its own, on a schedule. The wait includes the handshake. */
  | { readonly kind: "fresh"; readonly bytes: number; readonly connections: 1; readonly everyMs: number }
  /** For each page, new connections fetch `objects` each. The wait ends with the page's last byte. */
  | { readonly kind: "pages"; readonly bytes: number; readonly connections: number; readonly objects: number };

export type Work = keyof typeof WORKS;

export const WORKS = {
  /** A shell or a query. */
  desk: { kind: "paced", bytes: 300, connections: 1, everyMs: 100 },
  desks: { kind: "paced", bytes: 300, connections: 40, everyMs: 100 },
  /** Remote desktops that scroll. */
  screens: { kind: "paced", bytes: 20_000, connections: 5, everyMs: 100 },
  files: { kind: "serial", bytes: 30_000 },
  pages: { kind: "pages", bytes: 60_000, connections: 6, objects: 5 },
  /** Requests to a server that has been quiet for over a second, so that Pegasus connects to it first. */
  lookups: { kind: "fresh", bytes: 300, connections: 1, everyMs: 2000 },
  /** What the quickstart's call program sends over UDP. */
  call: { kind: "call", bytes: 172, connections: 1, everyMs: 20 },
} as const satisfies Record<string, Requests | Record<string, unknown>>;

/** The most that a work asks of a line: its figures if no packet is lost or waits. */
export interface Demand {
  readonly samplesPerS: number;
  /** Toward the client, with headers. */
  readonly packetsPerS: number;
  readonly mbit: number;
  /** Of the line, in the fuller direction. */
  readonly share: number;
}

export const SEGMENT_BYTES = 1_448;
/** Of Ethernet, IPv4 and TCP with timestamps. */
const HEADER_BYTES = 66;
const REQUEST_BYTES = 64;

export function demandOf(work: Work, { roundTripMs, downMbit, upMbit }: Line): Demand {
  const shape = WORKS[work];
  const answers = shape.kind === "pages" ? shape.connections * shape.objects : 1;
  const packets = answers * Math.ceil(shape.bytes / SEGMENT_BYTES);
  const down = megabitsOf(answers * shape.bytes, packets);
  // TCP acknowledges every second segment.
  const up = shape.kind === "call" ? down : megabitsOf(answers * REQUEST_BYTES, answers + Math.floor(packets / 2));
  const roundTrips = shape.kind === "pages" ? 1 + shape.objects : 1;
  const samplesPerS =
    "everyMs" in shape
      ? (shape.connections * 1000) / shape.everyMs
      : 1 / ((roundTrips * roundTripMs) / 1000 + down / downMbit);
  const share = samplesPerS * Math.max(down / downMbit, up / upMbit);
  return { samplesPerS, packetsPerS: samplesPerS * packets, mbit: samplesPerS * down, share };
}

const megabitsOf = (bytes: number, packets: number): number => ((bytes + packets * HEADER_BYTES) * 8) / 1e6;

/** The targets hold only for such work. */
export const fitsHalf = (work: Work, line: Line): boolean => demandOf(work, line).share <= 1 / 2;

/** Whether the work should feel as if the line lost nothing. */
export const shouldHideLoss = (work: Work, line: Line): boolean =>
  hasRandomLoss(line) && demandOf(work, line).share < 1 / 3;

/** About the most that a CUBIC download gets. At random loss, that is what Mathis et al. give for Reno. */
export function cubicMbitOf(line: Line): number {
  if (!hasRandomLoss(line)) return line.downMbit;
  const segmentsPerRoundTrip = Math.sqrt(1.5 / (line.lossPercent / 100));
  return Math.min(line.downMbit, (segmentsPerRoundTrip * SEGMENT_BYTES * 8) / (line.roundTripMs * 1000));
}

export const hasRandomLoss = (line: Line): boolean => line.lossPercent > 0 && !hasFades(line);

export const hasFades = ({ lossPercent, fadeMs = 0 }: Line): boolean => lossPercent > 0 && fadeMs > 0;
