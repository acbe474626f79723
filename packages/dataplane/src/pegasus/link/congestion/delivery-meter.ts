/**
 * Measures the rate at which a link's acknowledgements arrive. The kernel's delivery rate spans a round trip, so it
 * underestimates a long path unless a transfer lasts for two round trips. Pure.
 */

import { DELIVERY_METER_TIMING } from "../../../base/timing/pegasus.ts";
import { toleratedJitterMs } from "./jitter.ts";
import type { Delivery } from "./path-rate.ts";

/** The kernel's counters of a connection. */
export interface DeliverySample {
  readonly roundTripMs: number;
  readonly leastRoundTripMs: number;
  readonly segmentBytes: number;
  readonly unsentBytes: number;
  /** The segments that have arrived, including segments after a lost segment. The counter has 32 bits. */
  readonly deliveredSegments: number;
  /** The segments that TCP has ever counted as lost. */
  readonly lostSegments: number;
  readonly isIdle: boolean;
  /** The time since the last data was sent. */
  readonly silentMs: number;
}

/**
 * A measurement spans at least this many segments, and this share of a round trip. A transfer that is over sooner counts
 * if it was large.
 */
const SPAN = { segments: 32, roundTripShare: 1 / 8, largeSegments: 256 } as const;
/** A path is full if it queues packets, or if it drops more than random loss explains. */
const FULL = { lostShare: 0.15, lostSegments: 12 } as const;

function isQueued({ roundTripMs, leastRoundTripMs }: DeliverySample): boolean {
  return roundTripMs - leastRoundTripMs > toleratedJitterMs(leastRoundTripMs);
}

export class DeliveryMeter {
  #deliveredSegments = 0;
  #start: { readonly atMs: number; readonly segments: number; readonly lost: number } | undefined;
  #isPathFull = false;
  /** The latest period in which data always waited in the kernel. */
  #backlog = { fromMs: Number.NEGATIVE_INFINITY, untilMs: Number.NEGATIVE_INFINITY };

  /** The verdict of the last measurement. Before it, the kernel's round trip dates from an earlier transfer. */
  get isPathFull(): boolean {
    return this.#isPathFull;
  }

  /** Call it when the link has rested. */
  restart(): void {
    this.#start = undefined;
    this.#isPathFull = false;
  }

  /** Call it every few milliseconds while the link has data. Returns a delivery when a measurement is complete. */
  read(sample: DeliverySample, nowMs: number): Delivery | undefined {
    if (sample.unsentBytes > 0) this.#noteBacklog(nowMs);
    const hasProgress = sample.deliveredSegments !== this.#deliveredSegments;
    this.#deliveredSegments = sample.deliveredSegments;
    // A measurement begins and ends just after an acknowledgement, so that the gaps between them do not bias it.
    const delivery = hasProgress ? this.#measure(sample, nowMs) : undefined;
    // A link on a short, fast path is idle between any two writes. Only a pause ends a measurement.
    if (sample.isIdle) this.#isPathFull = false;
    if (sample.isIdle && sample.silentMs > DELIVERY_METER_TIMING.longestGapMs) this.restart();
    return delivery;
  }

  #noteBacklog(nowMs: number): void {
    const isContinued = nowMs - this.#backlog.untilMs <= DELIVERY_METER_TIMING.longestGapMs;
    this.#backlog = { fromMs: isContinued ? this.#backlog.fromMs : nowMs, untilMs: nowMs };
  }

  #measure(sample: DeliverySample, nowMs: number): Delivery | undefined {
    const present = { atMs: nowMs, segments: sample.deliveredSegments, lost: sample.lostSegments };
    this.#start ??= present;
    const { atMs: startMs } = this.#start;
    const segments = (present.segments - this.#start.segments) >>> 0;
    const spanMs = Math.max(DELIVERY_METER_TIMING.shortestSpanMs, SPAN.roundTripShare * sample.leastRoundTripMs);
    const isOver = sample.isIdle && segments >= SPAN.largeSegments && nowMs > startMs;
    if (!isOver && (segments < SPAN.segments || nowMs - startMs < spanMs)) return undefined;
    const lost = present.lost - this.#start.lost;
    const isDropping = lost >= FULL.lostSegments && lost > FULL.lostShare * (lost + segments);
    this.#isPathFull = isQueued(sample) || isDropping;
    this.#start = present;
    // The acknowledged data was sent one round trip earlier.
    const { fromMs, untilMs } = this.#backlog;
    const wasBacklogged = startMs - sample.leastRoundTripMs >= fromMs && nowMs - sample.roundTripMs <= untilMs;
    return {
      bytesPerMs: (segments * sample.segmentBytes) / (nowMs - startMs),
      isPathFull: this.#isPathFull,
      isShallow: isDropping && !isQueued(sample),
      wasBacklogged,
    };
  }
}
