/** The data that the link history keeps. A link is the path to a peer, or an uplink of this host. */

import type { Millis } from "@arctic/core";

/** Names a link in the store. The name of an interface contains no colon. */
export type LinkKey = `peer:${string}` | `uplink:${string}`;

/** An interval during which a link was monitored and had one state. The time between two spans is a gap. */
export interface Span {
  readonly start: Millis;
  readonly end: Millis;
  readonly isDown: boolean;
}

/** The measurements of a period, as integers that can be added up. A count or a duration of 0 means "not measured". */
export interface Totals {
  rttSamples: number;
  rttSumMicros: number;
  rttMaxMicros: number;
  packets: number;
  /** In thousandths of a packet, because probes report a rate and not a count. */
  lostMillipackets: number;
  /** The time over which the bytes were counted. */
  trafficMs: number;
  bytesSent: number;
  bytesReceived: number;
}

/** The totals of one link from `start` on, for the length of one step. */
export interface Bucket extends Totals {
  readonly start: Millis;
}

/** The measurements of all links during up to a minute without a break. */
export interface Batch {
  readonly start: Millis;
  end: Millis;
  readonly links: Map<LinkKey, { readonly totals: Totals; readonly spans: Span[] }>;
}

/** A resolution and its retention. */
export interface Tier {
  readonly stepMs: number;
  readonly keepMs: number;
}

export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;
export const DAY_MS = 24 * HOUR_MS;

export const COARSEST_TIER: Tier = { stepMs: HOUR_MS, keepMs: 30 * DAY_MS };

/** Each measurement is added to every tier, as in a round-robin database. The finest tier comes first. */
export const TIERS: readonly Tier[] = [
  { stepMs: MINUTE_MS, keepMs: 6 * HOUR_MS },
  { stepMs: 5 * MINUTE_MS, keepMs: 3 * DAY_MS },
  COARSEST_TIER,
];

export function emptyTotals(): Totals {
  return {
    rttSamples: 0,
    rttSumMicros: 0,
    rttMaxMicros: 0,
    packets: 0,
    lostMillipackets: 0,
    trafficMs: 0,
    bytesSent: 0,
    bytesReceived: 0,
  };
}

export function sumOf(parts: readonly Totals[]): Totals {
  const sum = emptyTotals();
  for (const part of parts) {
    sum.rttSamples += part.rttSamples;
    sum.rttSumMicros += part.rttSumMicros;
    sum.rttMaxMicros = Math.max(sum.rttMaxMicros, part.rttMaxMicros);
    sum.packets += part.packets;
    sum.lostMillipackets += part.lostMillipackets;
    sum.trafficMs += part.trafficMs;
    sum.bytesSent += part.bytesSent;
    sum.bytesReceived += part.bytesReceived;
  }
  return sum;
}

/** The start of the step that contains the time. */
export function floorTo(time: Millis, stepMs: number): Millis {
  return Math.floor(time / stepMs) * stepMs;
}

/** Appends a span, or extends the last one if the new span continues it. */
export function appendSpan(spans: Span[], span: Span): void {
  const last = spans.at(-1);
  if (last?.end === span.start && last.isDown === span.isDown) spans[spans.length - 1] = { ...last, end: span.end };
  else spans.push(span);
}

/** A lone DNS query, such as the resolver's probe, stays below this. */
const MOST_IDLE_BYTES = 2_000;

/** True if the batch has the links of the previous batch, each without traffic and still in the same state. */
export function isUneventful(batch: Batch, previous: Batch | undefined): boolean {
  if (previous?.links.size !== batch.links.size) return false;
  return [...batch.links].every(([key, { totals, spans }]) => {
    const wasDown = previous.links.get(key)?.spans.at(-1)?.isDown;
    return (
      totals.bytesSent + totals.bytesReceived <= MOST_IDLE_BYTES && spans.every(({ isDown }) => isDown === wasDown)
    );
  });
}
