/**
 * Keeps an uplink's queue short. BBR sends at the highest rate that it has seen recently. Alongside other traffic, such
 * as a call, that rate is slightly too high, and the queue grows to a round trip. So a link sends slightly slower while
 * its packets are queued, unless the queue is that of a competing flow.
 */
import { QUEUE_TIMING } from "../../../base/timing/pegasus.ts";
import { toleratedJitterMs } from "./jitter.ts";

/** BBR's view of a path. */
export interface BbrModel {
  readonly bytesPerMs: number;
  readonly leastRoundTripMs: number;
  /**
   * BBR's pacing gain, a multiple of the rate: 2.89 during startup, 1.25 in its regular probes, and otherwise 1 or
   * less.
   */
  readonly gain: number;
}

/** The kernel's latest measurements of a path. */
export interface PathSample {
  readonly roundTripMs: number;
  /** TCP's minimum covers five minutes, whereas BBR's covers ten seconds. */
  readonly leastRoundTripMs: number;
  readonly deliveredPerMs: number;
  /** The share of the unacknowledged packets that count as lost. */
  readonly lostShare: number;
}

const BURST_BYTES = 3000;
/** Low enough to drain a queue, and high enough to keep a share of a queue that a competing flow fills. */
const DRAINING_SHARE = 0.92;
const PROBING_SHARE = 1.25;
/** A rate that changes by less than this factor has stopped growing. */
const GROWTH = 1.03;
/** Loss above this fraction means that a queue overflows. Random loss is lower. */
const OVERFLOW_SHARE = 0.1;
/** BBR remembers its highest rate for this many round trips. */
const MEMORY_ROUND_TRIPS = 10;
/**
 * BBR empties its own part of the queue to measure the round trip. If this multiple of TCP's minimum remains, a competing
 * flow fills the queue, and would take whatever the link yields.
 */
const COMPETITION_FACTOR = 2;
/**
 * A smoothed round trip below this share of its peak is still recovering from an outage, and does not prove a queue.
 * A limit would then end BBR's startup far below the path's rate.
 */
const RECOVERING_SHARE = 0.5;

export class RateLimit {
  #grown = { bytesPerMs: 0, atMs: 0 };
  /** The longest round trip since the path last had no queue. */
  #peakRoundTripMs = 0;
  /** The highest rate since the queue overflowed. The uplink may have become slower than BBR remembers. */
  #overflow: { bytesPerMs: number; readonly untilMs: number } | undefined;

  /** Returns the rate limit in bytes per millisecond. Undefined if BBR may choose the rate. */
  next(model: BbrModel, sample: PathSample, nowMs: number): number | undefined {
    const { leastRoundTripMs, gain } = model;
    const { roundTripMs } = sample;
    const isStarting = gain > PROBING_SHARE;
    // A limit ends BBR's startup, so it needs proof of a full path. Later, a needless limit costs only a few percent.
    const jitterMs = isStarting ? toleratedJitterMs(leastRoundTripMs) : QUEUE_TIMING.noiseMs;
    const noiseMs = jitterMs + BURST_BYTES / model.bytesPerMs;
    if (leastRoundTripMs > COMPETITION_FACTOR * sample.leastRoundTripMs + noiseMs) return undefined;
    const isDelayed = roundTripMs - leastRoundTripMs > noiseMs;
    this.#peakRoundTripMs = isDelayed ? Math.max(this.#peakRoundTripMs, roundTripMs) : 0;
    const isRecovering = isStarting && roundTripMs < RECOVERING_SHARE * this.#peakRoundTripMs;
    const isQueued = isDelayed && !isRecovering;
    const bytesPerMs = Math.min(model.bytesPerMs, this.#rateSinceOverflow(sample, isQueued, nowMs));
    if (!isQueued || bytesPerMs > GROWTH * this.#grown.bytesPerMs) this.#grown = { bytesPerMs, atMs: nowMs };
    if (!isQueued && bytesPerMs === model.bytesPerMs) return undefined;
    // Cut BBR's startup short. It ends three round trips after the path is full, and would overflow most queues in that
    // time.
    const isFull = isStarting && nowMs - this.#grown.atMs > roundTripMs / 2;
    return (gain > 1 && !isFull ? PROBING_SHARE : DRAINING_SHARE) * bytesPerMs;
  }

  #rateSinceOverflow({ roundTripMs, deliveredPerMs, lostShare }: PathSample, isQueued: boolean, nowMs: number): number {
    if (nowMs > (this.#overflow?.untilMs ?? nowMs)) this.#overflow = undefined;
    if (isQueued && lostShare > OVERFLOW_SHARE)
      this.#overflow ??= { bytesPerMs: 0, untilMs: nowMs + MEMORY_ROUND_TRIPS * roundTripMs };
    if (this.#overflow === undefined) return Number.POSITIVE_INFINITY;
    this.#overflow.bytesPerMs = Math.max(this.#overflow.bytesPerMs, deliveredPerMs);
    return this.#overflow.bytesPerMs;
  }
}
