/**
 * Estimates a link's round trip, and splits it into the link's own queue and the rest. All corrections use this estimate.
 * Pure.
 *
 * The **floor** is the round trip without the link's own queue. Unlike TCP's minimum, it includes jitter, a longer route
 * and the queue of a neighbour, which is a competing flow on the same path. The first segments after a pause measure it.
 */

import { ROUND_TRIP_TIMING } from "../../../base/timing/pegasus.ts";
import type { TcpSample } from "./tcp-sample.ts";

export interface RoundTrip {
  readonly currentMs: number;
  /** TCP's minimum of the last five minutes. */
  readonly leastMs: number;
  readonly floorMs: number;
  /** A delay up to this value does not prove a queue. */
  readonly noiseMs: number;
  /** Whether the link's own packets wait in a queue now, and on average in the last few hundred milliseconds. */
  readonly isQueued: boolean;
  readonly isStanding: boolean;
  /** Whether the floor is too long for BBR. */
  readonly isShifted: boolean;
  /** Whether the floor has not shifted, but the current round trip is as long as if it had. */
  readonly mayBeShifted: boolean;
  /** Whether the link has paused, and waits for the acknowledgements that measure the floor. */
  readonly isMeasuring: boolean;
}

/** Long paths have more jitter. On a slow path, the segments of one burst also wait for each other. */
const NOISE = { roundTripShare: 0.1, segments: 2, floorShare: 0.5 } as const;
const MEASURED_SEGMENTS = 4;
/**
 * BBR's window spans two minimum round trips, so its rate collapses if the floor is longer. These multiples of the minimum
 * begin and end a shift.
 */
const SHIFT = { beginsAt: 2, endsAt: 1.5 } as const;

/** A position in the stream, and the samples between which it was sent. */
interface Mark {
  readonly position: number;
  readonly sentAfterMs: number;
  readonly sentBeforeMs: number;
}

/** A measurement of the floor. */
interface Measurement {
  readonly follows: "pause" | "drain";
  readonly fromBytes: number;
  readonly lostSegments: number;
  /** The bounds of the shortest time until a mark was acknowledged. */
  atLeastMs: number;
  atMostMs: number;
  /** When the first mark was acknowledged. */
  firstAtMs: number;
}

export class RoundTripEstimator {
  /** The positions that are not acknowledged yet. */
  #marks: Mark[] = [];
  #sampledAtMs = 0;
  /** An upper bound, from the latest acknowledged mark. */
  #latestMs = Number.POSITIVE_INFINITY;
  #meanMs = 0;
  #floorMs = 0;
  #measurement: Measurement | undefined;
  #isShifted = false;

  /**
   * Call it before the first write after a pause, and every few milliseconds while the link has data.
   * @param bytesPerMs the path's known rate, or 0.
   * @param isYielding whether a false shift would fill a call's queue.
   */
  update(sample: TcpSample, bytesPerMs: number, nowMs: number, isYielding: boolean): RoundTrip {
    const leastMs = sample.leastRoundTripMs;
    const burstMs = bytesPerMs > 0 ? (NOISE.segments * sample.segmentBytes) / bytesPerMs : 0;
    const noiseMs = Math.max(ROUND_TRIP_TIMING.noiseMs, NOISE.roundTripShare * leastMs) + burstMs;
    this.#followMarks(sample, nowMs);
    // The kernel's average lags by seconds if few packets flow. A mark does not lag, but a lost packet delays it.
    const currentMs = Math.min(sample.roundTripMs, this.#latestMs);
    this.#meanMs += Math.min(1, (nowMs - this.#sampledAtMs) / ROUND_TRIP_TIMING.meanMs) * (currentMs - this.#meanMs);
    this.#sampledAtMs = nowMs;

    const shiftedFromMs = (this.#isShifted ? SHIFT.endsAt : SHIFT.beginsAt) * leastMs + noiseMs;
    // After a pause, the link waits behind the first bytes of its own transfer, which channel 0 has carried.
    const needsDrain = isYielding && !this.#isShifted && this.#measurement?.follows === "pause";
    const measuredMs = this.#takeMeasurement(sample, nowMs);
    if (measuredMs === undefined || (needsDrain && measuredMs > shiftedFromMs))
      this.#floorMs = Math.max(leastMs, Math.min(this.#floorMs, this.#meanMs));
    else {
      this.#floorMs = measuredMs > leastMs + noiseMs ? measuredMs : leastMs;
      this.#meanMs = Math.max(this.#meanMs, this.#floorMs);
    }
    if (sample.isIdle) this.measureFloor(sample, "pause");

    // A floor above the minimum comes from jitter or from a neighbour, and varies itself.
    const floorMs = this.#floorMs;
    const queuedFromMs = floorMs + noiseMs + NOISE.floorShare * (floorMs - leastMs);
    this.#isShifted = floorMs > shiftedFromMs;
    return {
      currentMs,
      leastMs,
      floorMs,
      noiseMs,
      isQueued: currentMs > queuedFromMs,
      isStanding: this.#meanMs > queuedFromMs,
      isShifted: this.#isShifted,
      mayBeShifted: !this.#isShifted && currentMs > shiftedFromMs,
      isMeasuring: this.#measurement !== undefined,
    };
  }

  /** Call it when the link has no queue of its own. The next segments then measure the floor. */
  measureFloor({ sentBytes, lostSegments }: TcpSample, follows: Measurement["follows"]): void {
    const unknown = Number.POSITIVE_INFINITY;
    this.#measurement = {
      follows,
      fromBytes: sentBytes,
      lostSegments,
      atLeastMs: unknown,
      atMostMs: unknown,
      firstAtMs: unknown,
    };
    // The first segment gets a mark of its own. The kernel counts the SYN as one more acknowledged byte.
    this.#marks = [{ position: sentBytes + 2, sentAfterMs: this.#sampledAtMs, sentBeforeMs: this.#sampledAtMs }];
  }

  #followMarks({ sentBytes, acknowledgedBytes }: TcpSample, nowMs: number): void {
    const marks = this.#marks;
    const measurement = this.#measurement;
    for (let mark = marks[0]; mark !== undefined && mark.position <= acknowledgedBytes; mark = marks[0]) {
      marks.shift();
      this.#latestMs = nowMs - mark.sentAfterMs;
      if (measurement === undefined) continue;
      measurement.atLeastMs = Math.min(measurement.atLeastMs, this.#sampledAtMs - mark.sentBeforeMs);
      measurement.atMostMs = Math.min(measurement.atMostMs, this.#latestMs);
      measurement.firstAtMs = Math.min(measurement.firstAtMs, nowMs);
    }
    if (sentBytes > (marks.at(-1)?.position ?? acknowledgedBytes))
      marks.push({ position: sentBytes, sentAfterMs: this.#sampledAtMs, sentBeforeMs: nowMs });
  }

  /** Returns the result of a measurement that is complete. */
  #takeMeasurement(sample: TcpSample, nowMs: number): number | undefined {
    if (this.#measurement === undefined) return undefined;
    const { fromBytes, lostSegments, atLeastMs, atMostMs, firstAtMs } = this.#measurement;
    const hasSegments = sample.acknowledgedBytes >= fromBytes + MEASURED_SEGMENTS * sample.segmentBytes;
    if (!hasSegments || (nowMs - firstAtMs < ROUND_TRIP_TIMING.measureMs && !sample.isIdle)) return undefined;
    this.#measurement = undefined;
    // The kernel's average is more precise than the marks, but it may date from before the pause.
    const provenMs = sample.lostSegments === lostSegments ? atLeastMs : 0;
    return Math.min(atMostMs, Math.max(provenMs, sample.roundTripMs));
  }
}
