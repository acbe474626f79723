/** Aggregates periodic readings of the links into one-minute batches. Pure: the caller passes the time. */

import type { Millis } from "@arctic/core";
import type { PacketCounts } from "../../gateway/network/recent-loss.ts";
import { type CounterPair, Counters } from "./counters.ts";
import { appendSpan, type Batch, emptyTotals, floorTo, type LinkKey, MINUTE_MS, type Totals } from "./measurements.ts";

/** A link's state and measurements at one moment. A link whose state is unknown has no reading. */
export interface Reading {
  readonly key: LinkKey;
  readonly isDown: boolean;
  /** The round trip of the latest ping or probe. */
  readonly rttMs?: number | undefined;
  /** The share of an uplink's latest probes that were lost. */
  readonly probeLoss?: number | undefined;
  /** A path's counts of delivered and lost packets. */
  readonly packets?: PacketCounts | undefined;
  /** The kernel's figures for the TCP connections on the link. */
  readonly tcp?: { readonly rttMs: number; readonly sent: number } | undefined;
  /** The bytes sent and received, by source. Absent if the counters were not read since the previous reading. */
  readonly bytes?: ReadonlyMap<string, CounterPair> | undefined;
}

export interface Moment {
  readonly wallMs: Millis;
  /** The time on the monotonic clock. */
  readonly elapsedMs: number;
}

export const SAMPLE_EVERY_MS = 5_000;
/** After a longer pause between two readings, the state in between is unknown. */
export const MAX_PAUSE_MS = 30_000;
/** If the wall and monotonic clocks diverge by more than this, the wall clock was set or the host was suspended. */
const MAX_DRIFT_MS = 2_000;
/** Weights a loss rate that comes from probes. This is the usual probe rate on an uplink. */
const PROBES_PER_SECOND = 2;
/** The kernel updates its RTT only while data flows, so with fewer segments the value may be stale. */
const MIN_SEGMENTS_FOR_RTT = 10;

interface WatchedLink {
  /** The time of the link's latest reading. */
  readAt: Millis;
  readonly bytes: Counters;
  readonly segments: Counters;
  readonly packets: Counters;
}

export class Batcher {
  #previous: Moment | undefined;
  readonly #watchedByKey = new Map<LinkKey, WatchedLink>();
  #batch: Batch | undefined;

  /** The time of the latest readings. */
  get sampledAt(): Millis | undefined {
    return this.#previous?.wallMs;
  }

  /** Adds the readings for the time since the previous call. Returns the previous batch if it is complete. */
  add(readings: readonly Reading[], now: Moment): Batch | undefined {
    const previous = this.#previous;
    this.#previous = now;
    const start = previous !== undefined && isContinuous(previous, now) ? previous.wallMs : undefined;
    const isSameMinute =
      start !== undefined && floorTo(start, MINUTE_MS) === floorTo(this.#batch?.start ?? start, MINUTE_MS);
    const complete = isSameMinute ? undefined : this.take();

    for (const [key, { readAt }] of this.#watchedByKey)
      if (start === undefined || start - readAt > MAX_PAUSE_MS) this.#watchedByKey.delete(key);
    for (const reading of readings) {
      const link = this.#watchedByKey.get(reading.key) ?? watch(start ?? now.wallMs);
      this.#watchedByKey.set(reading.key, link);
      // After a break, the readings only set the counters' baselines.
      const totals = start === undefined ? emptyTotals() : this.#extend(reading, link, start, now.wallMs);
      addTraffic(totals, reading, link, now);
      addQuality(totals, reading, link, now, now.wallMs - (start ?? now.wallMs));
      link.readAt = now.wallMs;
    }
    return complete;
  }

  /** Ends the current batch and returns it, if there is one. */
  take(): Batch | undefined {
    const batch = this.#batch;
    this.#batch = undefined;
    return batch;
  }

  /** Records the link's state in the current batch, and returns the link's totals in that batch. */
  #extend({ key, isDown }: Reading, { readAt }: WatchedLink, start: Millis, end: Millis): Totals {
    this.#batch ??= { start, end, links: new Map() };
    this.#batch.end = end;
    const link = this.#batch.links.get(key) ?? { totals: emptyTotals(), spans: [] };
    this.#batch.links.set(key, link);
    // Start an outage at the last reading: a peer's state is unknown between the loss of its connection and the first
    // failed dial, and that time belongs to the outage.
    appendSpan(link.spans, { start: isDown ? readAt : start, end, isDown });
    return link.totals;
  }
}

function watch(readAt: Millis): WatchedLink {
  return { readAt, bytes: new Counters(), segments: new Counters(), packets: new Counters() };
}

function isContinuous(previous: Moment, now: Moment): boolean {
  const wallMs = now.wallMs - previous.wallMs;
  const elapsedMs = now.elapsedMs - previous.elapsedMs;
  return wallMs > 0 && elapsedMs <= MAX_PAUSE_MS && Math.abs(wallMs - elapsedMs) <= MAX_DRIFT_MS;
}

function addTraffic(totals: Totals, { bytes }: Reading, link: WatchedLink, now: Moment): void {
  const increase = bytes && link.bytes.advance(bytes, now.elapsedMs);
  if (increase === undefined) return;
  totals.trafficMs += Math.round(increase.durationMs);
  totals.bytesSent += increase.amounts[0];
  totals.bytesReceived += increase.amounts[1];
}

/** Adds the round trip and the loss. A link that is down has neither. */
function addQuality(totals: Totals, reading: Reading, link: WatchedLink, now: Moment, durationMs: number): void {
  const { tcp, packets, probeLoss } = reading;
  const segments = tcp && link.segments.advance(new Map([["tcp", [tcp.sent, 0]]]), now.elapsedMs);
  const fates = packets && link.packets.advance(new Map([["path", [packets.delivered, packets.lost]]]), now.elapsedMs);
  if (reading.isDown) return;
  const [sent] = segments?.amounts ?? [0];

  const rttMs = sent >= MIN_SEGMENTS_FOR_RTT ? tcp?.rttMs : reading.rttMs;
  if (rttMs !== undefined) {
    const micros = Math.round(rttMs * 1000);
    totals.rttSamples += 1;
    totals.rttSumMicros += micros;
    totals.rttMaxMicros = Math.max(totals.rttMaxMicros, micros);
  }

  const [delivered, lost] = fates?.amounts ?? [0, 0];
  // Packets that are lost while none is delivered belong to an outage.
  if (delivered > 0) addLoss(totals, delivered + lost, lost);
  if (probeLoss === undefined) return;
  const probes = Math.round((PROBES_PER_SECOND * durationMs) / 1000);
  addLoss(totals, probes, probeLoss * probes);
}

function addLoss(totals: Totals, packets: number, lost: number): void {
  totals.packets += Math.round(packets);
  totals.lostMillipackets += Math.round(1000 * lost);
}
