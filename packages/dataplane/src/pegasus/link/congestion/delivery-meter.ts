/**
 * Measures the rate at which a link's acknowledgements arrive. The kernel's delivery rate spans a round trip, so it
 * underestimates a long path unless a transfer lasts for two round trips. Pure.
 */

import { DELIVERY_METER_TIMING } from "../../../base/timing/pegasus.ts";
import type { Delivery } from "./path-rate.ts";
import type { RoundTrip } from "./round-trip.ts";
import type { TcpSample } from "./tcp-sample.ts";

/**
 * A measurement spans at least this many segments, and this share of a round trip, and this multiple of the jitter. A
 * transfer that is over sooner counts if it was large.
 */
const SPAN = { segments: 32, roundTripShare: 1 / 8, jitters: 8, largeSegments: 256 } as const;
/** A path is full if it queues packets, or if it drops more than random loss explains. */
const FULL = { lostShare: 0.15, lostSegments: 12 } as const;

/** Whether the path is full, and how it shows that. */
export type Fullness = "no" | "queuing" | "dropping";

export class DeliveryMeter {
  #deliveredSegments = 0;
  #start: { readonly atMs: number; readonly segments: number; readonly lost: number } | undefined;
  #fullness: Fullness = "no";
  #emptyAtMs = 0;
  /** The latest period in which data always waited to be sent. */
  #backlog = { fromMs: Number.NEGATIVE_INFINITY, untilMs: Number.NEGATIVE_INFINITY };

  /** The verdict of the last measurement. Before it, the round trip dates from an earlier transfer. */
  get fullness(): Fullness {
    return this.#fullness;
  }

  /** Call it when the link has rested. */
  restart(): void {
    this.#start = undefined;
    this.#fullness = "no";
  }

  /**
   * Call it every few milliseconds while the link has data. Returns a delivery when a measurement is complete.
   * @param isHolding whether Pegasus holds data back, because the link's own window is full.
   */
  read(sample: TcpSample, roundTrip: RoundTrip, nowMs: number, isHolding: boolean): Delivery | undefined {
    if (sample.unsentBytes > 0 || isHolding) this.#noteBacklog(nowMs);
    if (!roundTrip.isQueued) this.#emptyAtMs = nowMs;
    const hasProgress = sample.deliveredSegments !== this.#deliveredSegments;
    this.#deliveredSegments = sample.deliveredSegments;
    // A measurement begins and ends just after an acknowledgement, so that the gaps between them do not bias it.
    const delivery = hasProgress ? this.#measure(sample, roundTrip, nowMs) : undefined;
    // A link on a short, fast path is idle between any two writes. Only a pause ends a measurement.
    if (sample.isIdle) this.#fullness = "no";
    if (sample.isIdle && sample.silentMs > DELIVERY_METER_TIMING.longestGapMs) this.restart();
    return delivery;
  }

  #noteBacklog(nowMs: number): void {
    const isContinued = nowMs - this.#backlog.untilMs <= DELIVERY_METER_TIMING.longestGapMs;
    this.#backlog = { fromMs: isContinued ? this.#backlog.fromMs : nowMs, untilMs: nowMs };
  }

  #measure(sample: TcpSample, { floorMs, leastMs }: RoundTrip, nowMs: number): Delivery | undefined {
    const present = { atMs: nowMs, segments: sample.deliveredSegments, lost: sample.lostSegments };
    this.#start ??= present;
    const { atMs: startMs } = this.#start;
    const segments = (present.segments - this.#start.segments) >>> 0;
    const smoothingMs = Math.min(DELIVERY_METER_TIMING.longestSmoothingMs, SPAN.jitters * (floorMs - leastMs));
    const spanMs = Math.max(DELIVERY_METER_TIMING.shortestSpanMs, SPAN.roundTripShare * leastMs, smoothingMs);
    const isOver = sample.isIdle && segments >= SPAN.largeSegments && nowMs > startMs;
    if (!isOver && (segments < SPAN.segments || nowMs - startMs < spanMs)) return undefined;
    const lost = present.lost - this.#start.lost;
    const isDropping = lost >= FULL.lostSegments && lost > FULL.lostShare * (lost + segments);
    // A peak of jitter passes sooner.
    const isQueued = nowMs - this.#emptyAtMs >= DELIVERY_METER_TIMING.standingMs;
    if (isDropping) this.#fullness = "dropping";
    else this.#fullness = isQueued ? "queuing" : "no";
    this.#start = present;
    // The acknowledged data was sent one round trip earlier.
    const { fromMs, untilMs } = this.#backlog;
    const wasBacklogged = startMs - sample.leastRoundTripMs >= fromMs && nowMs - sample.roundTripMs <= untilMs;
    return {
      bytesPerMs: (segments * sample.segmentBytes) / (nowMs - startMs),
      isPathFull: isQueued || isDropping,
      isShallow: isDropping && !isQueued,
      wasBacklogged,
    };
  }
}
