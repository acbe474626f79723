/**
 * Limits a link's bulk data in flight according to the queueing delay that it causes. BBR remembers a mobile uplink's
 * best rate for ten round trips, so it builds a long queue whenever the rate falls. This window follows the rate at
 * once. Pure.
 *
 * - The **floor** is the round trip that remains if this link sends almost nothing. It includes the queue of a
 *   neighbour, which is a competing flow on the same path.
 * - The **allowance** is the delay that this link may add to the floor.
 * - The **window** is the data that the path delivers at its recent rate during floor plus allowance, as in FAST TCP.
 * - A **drain** shrinks the window for a round trip, to measure the floor again.
 *
 * If a queue survives a drain, yielding does not help. The allowance then grows with that queue, so that the link keeps
 * its share. Copa distinguishes its own queue from a neighbour's in a similar way (Arun and Balakrishnan, NSDI 2018).
 */

import { DELAY_WINDOW_TIMING } from "../../../base/timing/pegasus.ts";
import { FlightMeter, type FlightReading, type FlightSample } from "./flight-meter.ts";

const ALLOWANCE = {
  leastMs: 22,
  /** A fraction of the minimum round trip. On a long path, this term lets the window grow fast enough. */
  roundTripShare: 0.4,
  /**
   * A path whose rate varies less than this needs no reserve in its queue, so the two terms above are scaled down, at
   * most to `steadyShare`.
   */
  variation: 0.12,
  steadyShare: 0.25,
  /**
   * A fraction of the path's stall time. A radio link delivers in bursts, and only data that is already queued can use
   * a burst.
   */
  stallShare: 0.8,
  /** A multiple of a neighbour's queueing delay. With this factor, the window is no tighter than BBR's own. */
  neighbourFactor: 2,
} as const;
/** Links that share a queue converge on equal windows, because each link adds these segments. */
const EXTRA_SEGMENTS = 3;
const FEWEST_SEGMENTS = 4;
/** The window shrinks by at most this share of the delivered bytes. So it halves in a round trip, and an outage does not change it. */
const SHRINK_SHARE = 0.5;
/** A drain keeps this share of the data in flight that would fill an empty path. */
const DRAIN_SHARE = 0.75;
/**
 * Drains start at multiples of a period, so that all links drain together. The period doubles until it spans this many
 * round trips.
 */
const DRAIN_PERIOD = { shortestMs: 1000, roundTrips: 10 } as const;

/** The path has no queue, so BBR alone decides. */
interface Open {
  readonly name: "open";
}

interface Limiting {
  readonly name: "limiting";
  readonly windowBytes: number;
}

/** The window stays small for more than a round trip, in which all links of this host empty their part of the queue. */
interface Draining {
  readonly name: "draining";
  readonly windowBytes: number;
  readonly windowAfterwardsBytes: number;
  readonly untilMs: number;
}

/**
 * The window is restored. The data sent during the drain is being acknowledged, and its minimum round trip becomes the
 * new floor.
 */
interface Measuring {
  readonly name: "measuring";
  readonly windowBytes: number;
  readonly untilBytes: number;
  readonly leastRoundTripMs: number;
}

type Phase = Open | Limiting | Draining | Measuring;

/** A sample, and the values derived from it. */
interface Step {
  readonly sample: FlightSample;
  readonly reading: FlightReading;
  readonly nowMs: number;
  readonly isNewDrainPeriod: boolean;
  readonly allowanceMs: number;
  /** The delay beyond the floor. */
  readonly queueMs: number;
  /** Whether the path has almost no queue, not even a neighbour's. */
  readonly isCalm: boolean;
  /** The window that fits the current rate. Undefined while the rate is unknown. */
  readonly fittingBytes: number | undefined;
}

export class DelayWindow {
  #phase: Phase = { name: "open" };
  #meter = new FlightMeter();
  #floorMs = 0;
  /** When the path was last calm, and when it last had a queue. */
  #calmAtMs = Number.NEGATIVE_INFINITY;
  #queuedAtMs = Number.NEGATIVE_INFINITY;
  #sampledAtMs = Number.NEGATIVE_INFINITY;

  /**
   * Returns the maximum number of bytes that the kernel should hold for this link, or undefined if there is no limit.
   * Call it every few milliseconds while the link has data.
   * @param nowMs the time by a clock that all workers share. That clock may be set backwards.
   */
  next(sample: FlightSample, nowMs: number): number | undefined {
    const step = this.#measure(sample, nowMs);
    if (step.isCalm) this.#calmAtMs = nowMs;
    else this.#queuedAtMs = nowMs;

    const before = this.#phase;
    if (before.name === "open") this.#phase = whileOpen(step);
    else if (before.name === "limiting") this.#phase = this.#whileLimiting(before, step);
    else if (before.name === "draining") this.#phase = whileDraining(before, step);
    else this.#phase = this.#whileMeasuring(before, step);
    return this.#phase.name === "open" ? undefined : atLeastFewest(this.#phase.windowBytes, sample);
  }

  #measure(sample: FlightSample, nowMs: number): Step {
    const { leastRoundTripMs, segmentBytes } = sample;
    const pauseMs = nowMs - this.#sampledAtMs;
    this.#sampledAtMs = nowMs;
    if (pauseMs < 0 || pauseMs > DELAY_WINDOW_TIMING.longestPauseMs) {
      this.#phase = { name: "open" };
      this.#meter = new FlightMeter();
      this.#floorMs = leastRoundTripMs;
      this.#calmAtMs = nowMs;
    }
    const reading = this.#meter.read(sample, this.#floorMs, nowMs);
    this.#floorMs = Math.max(leastRoundTripMs, Math.min(this.#floorMs, reading.roundTripMs));
    const reserveMs = Math.max(ALLOWANCE.leastMs, ALLOWANCE.roundTripShare * leastRoundTripMs);
    const neededShare = Math.min(1, Math.max(ALLOWANCE.steadyShare, reading.variation / ALLOWANCE.variation));
    const stallMs = ALLOWANCE.stallShare * reading.stallMs;
    const allowanceMs =
      neededShare * reserveMs + stallMs + ALLOWANCE.neighbourFactor * (this.#floorMs - leastRoundTripMs);
    const { bytesPerMs } = reading;
    return {
      sample,
      reading,
      nowMs,
      isNewDrainPeriod: nowMs % drainPeriodMs(reading.roundTripMs) < pauseMs,
      allowanceMs,
      queueMs: reading.roundTripMs - this.#floorMs,
      isCalm: reading.roundTripMs - leastRoundTripMs <= (reserveMs + stallMs) / 2,
      fittingBytes:
        bytesPerMs === undefined
          ? undefined
          : bytesPerMs * (this.#floorMs + allowanceMs) + EXTRA_SEGMENTS * segmentBytes,
    };
  }

  #whileLimiting(phase: Limiting, step: Step): Open | Limiting | Draining {
    const { sample, reading, nowMs, allowanceMs, queueMs, fittingBytes = phase.windowBytes } = step;
    if (nowMs - this.#queuedAtMs > DELAY_WINDOW_TIMING.calmMs) return { name: "open" };
    // Shrink only if there is a queue. Without a queue, a low rate only means that the link had little to send.
    const shrinkBytes = queueMs > allowanceMs ? SHRINK_SHARE * reading.deliveredBytes : 0;
    const windowBytes = Math.max(fittingBytes, phase.windowBytes - shrinkBytes);
    const isStanding = nowMs - this.#calmAtMs > DELAY_WINDOW_TIMING.standingMs;
    if (!isStanding || !step.isNewDrainPeriod) return { name: "limiting", windowBytes };
    return {
      name: "draining",
      windowBytes: (DRAIN_SHARE * fittingBytes * sample.leastRoundTripMs) / (this.#floorMs + allowanceMs),
      windowAfterwardsBytes: windowBytes,
      untilMs: nowMs + reading.roundTripMs + sample.leastRoundTripMs,
    };
  }

  #whileMeasuring(phase: Measuring, { sample, reading }: Step): Limiting | Measuring {
    const leastRoundTripMs = Math.min(phase.leastRoundTripMs, reading.roundTripMs);
    if (sample.acknowledgedBytes < phase.untilBytes) return { ...phase, leastRoundTripMs };
    this.#floorMs = leastRoundTripMs;
    this.#meter.restartRate();
    return { name: "limiting", windowBytes: phase.windowBytes };
  }
}

function whileDraining(phase: Draining, { sample, reading, nowMs, isCalm }: Step): Draining | Measuring {
  const hasShrunk = sample.inFlightBytes <= atLeastFewest(phase.windowBytes, sample);
  if (!isCalm && (!hasShrunk || nowMs < phase.untilMs)) return phase;
  return {
    name: "measuring",
    windowBytes: phase.windowAfterwardsBytes,
    untilBytes: sample.sentBytes + sample.segmentBytes,
    leastRoundTripMs: reading.roundTripMs,
  };
}

function whileOpen({ isCalm, queueMs, allowanceMs, fittingBytes }: Step): Open | Limiting {
  const isQueued = !isCalm && queueMs > allowanceMs && fittingBytes !== undefined;
  return isQueued ? { name: "limiting", windowBytes: fittingBytes } : { name: "open" };
}

function drainPeriodMs(roundTripMs: number): number {
  const doublings = Math.ceil(Math.log2((DRAIN_PERIOD.roundTrips * roundTripMs) / DRAIN_PERIOD.shortestMs));
  return DRAIN_PERIOD.shortestMs * 2 ** Math.max(0, doublings);
}

function atLeastFewest(windowBytes: number, { segmentBytes }: FlightSample): number {
  return Math.max(FEWEST_SEGMENTS * segmentBytes, windowBytes);
}
