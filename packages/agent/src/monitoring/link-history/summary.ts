/** Computes the API's view of one link from its spans and buckets. Pure. */

import type { LinkFigures, LinkOutage, LinkPoint, LinkSummary } from "@arctic/client/schema";
import { type Millis, rfc3339FromMs } from "@arctic/core";
import { type Bucket, COARSEST_TIER, floorTo, type Span, sumOf, TIERS, type Totals } from "./measurements.ts";

/** The period of a result. `since` is the start of a bucket. */
export interface Period {
  readonly since: Millis;
  readonly until: Millis;
  /** The length of the stored buckets. */
  readonly stepMs: number;
  /** The time up to which links were monitored. */
  readonly now: Millis;
}

/** A result lists this many of the latest outages and gaps, but counts all of them. */
const MAX_LISTED = 100;
const MAX_POINTS = 360;
/** The minimum sample size for a loss rate. One retransmission among a few segments means little. */
const MIN_PACKETS = 50;

/**
 * Widens the requested period to whole buckets of the finest tier that still covers its start, and limits it to the
 * history's retention.
 */
export function periodOf(since: Millis, until: Millis, now: Millis): Period {
  const first = Math.min(Math.max(since, now - COARSEST_TIER.keepMs), now);
  const { stepMs } = TIERS.find((tier) => now - first <= tier.keepMs + tier.stepMs) ?? COARSEST_TIER;
  const start = floorTo(first, stepMs);
  const end = Math.min(Math.ceil(until / stepMs) * stepMs, now);
  return { since: start, until: Math.max(start, end), stepMs, now };
}

/** `spans` are in order, and include the spans just before and after the period. */
export function summaryOf(spans: readonly Span[], buckets: readonly Bucket[], period: Period): LinkSummary {
  const outages = outagesOf(spans, period);
  const gaps = gapsOf(spans, period);
  const steps = buckets.map(figuresOf);
  const rtts = steps.flatMap(({ rtt_ms }) => rtt_ms ?? []).sort((a, b) => a - b);
  const highest = (field: keyof LinkFigures): number | undefined => {
    const values = steps.flatMap((step) => step[field] ?? []);
    return values.length === 0 ? undefined : Math.max(...values);
  };
  const totals = sumOf(buckets);
  return {
    ...figuresOf(totals),
    ...secondsOf(spans, period.since, period.until),
    rtt_ms: rtts[Math.floor((rtts.length - 1) / 2)],
    worst_loss: highest("loss"),
    peak_sent_bps: highest("sent_bps"),
    peak_received_bps: highest("received_bps"),
    bytes_sent: totals.trafficMs === 0 ? undefined : totals.bytesSent,
    bytes_received: totals.trafficMs === 0 ? undefined : totals.bytesReceived,
    outage_count: outages.length,
    outages: outages.slice(-MAX_LISTED),
    gap_count: gaps.length,
    gaps: gaps.slice(-MAX_LISTED),
  };
}

/** Divides the period into equal steps for a chart. Steps in which nothing was measured are included. */
export function pointsOf(spans: readonly Span[], buckets: readonly Bucket[], period: Period): LinkPoint[] {
  const { since, until } = period;
  const stepMs = period.stepMs * Math.ceil((until - since) / period.stepMs / MAX_POINTS);
  const bucketsByIndex = Map.groupBy(buckets, ({ start }) => Math.floor((start - since) / stepMs));
  const points: LinkPoint[] = [];
  let first = 0;
  for (let start = since; start < until; start += stepMs) {
    const end = Math.min(start + stepMs, until);
    while ((spans[first]?.end ?? end) <= start) first += 1;
    let last = first;
    while ((spans[last]?.start ?? end) < end) last += 1;
    points.push({
      at: rfc3339FromMs(start),
      ...figuresOf(sumOf(bucketsByIndex.get(points.length) ?? [])),
      ...secondsOf(spans.slice(first, last), start, end),
    });
  }
  return points;
}

function figuresOf(totals: Totals): LinkFigures {
  const { rttSamples, packets, trafficMs } = totals;
  const rateOf = (bytes: number) => (trafficMs === 0 ? undefined : Math.round((bytes * 8_000) / trafficMs));
  return {
    rtt_ms: rttSamples === 0 ? undefined : Math.round(totals.rttSumMicros / rttSamples) / 1000,
    worst_rtt_ms: rttSamples === 0 ? undefined : totals.rttMaxMicros / 1000,
    loss: packets < MIN_PACKETS ? undefined : Math.round((1000 * totals.lostMillipackets) / packets) / 1e6,
    sent_bps: rateOf(totals.bytesSent),
    received_bps: rateOf(totals.bytesReceived),
  };
}

function secondsOf(
  spans: readonly Span[],
  since: Millis,
  until: Millis,
): Pick<LinkPoint, "up_seconds" | "down_seconds" | "gap_seconds"> {
  let upMs = 0;
  let downMs = 0;
  for (const { start, end, isDown } of spans) {
    const overlapMs = Math.max(0, Math.min(end, until) - Math.max(start, since));
    if (isDown) downMs += overlapMs;
    else upMs += overlapMs;
  }
  return { up_seconds: upMs / 1000, down_seconds: downMs / 1000, gap_seconds: (until - since - upMs - downMs) / 1000 };
}

function outagesOf(spans: readonly Span[], { since, until, now }: Period): LinkOutage[] {
  return spans.flatMap(({ start, end, isDown }, index): LinkOutage | [] => {
    if (!isDown || end <= since || start >= until) return [];
    const hasRecovered = spans[index + 1]?.start === end;
    return {
      start: rfc3339FromMs(start),
      end: rfc3339FromMs(Math.min(end, now)),
      is_start_known: spans[index - 1]?.end === start,
      outcome: end >= now ? "ongoing" : hasRecovered ? "recovered" : "unknown",
    };
  });
}

function gapsOf(spans: readonly Span[], { since, until }: Period): LinkSummary["gaps"] {
  const gaps: LinkSummary["gaps"] = [];
  let coveredUntil = since;
  for (const { start, end } of [...spans, { start: until, end: until }]) {
    const gapEnd = Math.min(start, until);
    if (gapEnd > coveredUntil) gaps.push({ start: rfc3339FromMs(coveredUntil), end: rfc3339FromMs(gapEnd) });
    coveredUntil = Math.max(coveredUntil, end);
  }
  return gaps;
}
