import type { Line } from "@arctic/testkit/hosts/emulated-line.ts";

/** The office workloads, and how much bandwidth each needs. */

/** Requests over TCP. Each response has a size of `bytes`. */
export type Requests =
  /** Each open connection sends requests on a schedule. */
  | { readonly kind: "paced"; readonly bytes: number; readonly connections: number; readonly everyMs: number }
  /** One open connection sends the next request as soon as the response arrives. */
  | { readonly kind: "serial"; readonly bytes: number }
  /** Each request opens its own connection, on a schedule. The response time includes the handshake. */
  | { readonly kind: "fresh"; readonly bytes: number; readonly connections: 1; readonly everyMs: number }
  /** For each page, new connections fetch `objects` each. The response time ends with the page's last byte. */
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
  /**
   * Requests to a server that has been idle for over a second, so that Pegasus connects to it before accepting the
   * client.
   */
  lookups: { kind: "fresh", bytes: 300, connections: 1, everyMs: 2000 },
  /** What the quickstart's call program sends over UDP. */
  call: { kind: "call", bytes: 172, connections: 1, everyMs: 20 },
} as const satisfies Record<string, Requests | Record<string, unknown>>;

/** The workloads' names in the output. They must be unique, because results are stored by name. */
export const WORK_TITLES: Readonly<Record<Work, string>> = {
  desk: "1 interactive",
  desks: "40 interactive",
  screens: "remote desktops",
  files: "files",
  pages: "pages",
  lookups: "lookups",
  call: "call",
};

/** A workload's peak demand on a path, which it reaches if no packet is lost or queued. */
export interface Demand {
  readonly samplesPerS: number;
  /** The rate toward the client, including headers. */
  readonly packetsPerS: number;
  readonly mbit: number;
  /** The share of the link rate, in the busier direction. */
  readonly share: number;
}

export const SEGMENT_BYTES = 1_448;
/** The headers of Ethernet, IPv4 and TCP with timestamps. */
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

/** The targets apply only to workloads that pass this check. */
export const fitsHalf = (work: Work, line: Line): boolean => demandOf(work, line).share <= 1 / 2;

/** Whether the workload is expected to perform as if the path had no loss. */
export const shouldHideLoss = (work: Work, line: Line): boolean =>
  hasRandomLoss(line) && demandOf(work, line).share < 1 / 3;

/** Estimates the highest rate of a CUBIC download. With random loss, it uses the formula of Mathis et al. for Reno. */
export function cubicMbitOf(line: Line): number {
  if (!hasRandomLoss(line)) return line.downMbit;
  const segmentsPerRoundTrip = Math.sqrt(1.5 / (line.lossPercent / 100));
  return Math.min(line.downMbit, (segmentsPerRoundTrip * SEGMENT_BYTES * 8) / (line.roundTripMs * 1000));
}

export const hasRandomLoss = (line: Line): boolean => line.lossPercent > 0 && !hasFades(line);

export const hasFades = ({ lossPercent, fadeMs = 0 }: Line): boolean => lossPercent > 0 && fadeMs > 0;
