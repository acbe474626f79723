/** Measures a link's rate over the last few round trips, and how unevenly the path delivers. Pure. */
import { FLIGHT_METER_TIMING } from "../../../base/timing/pegasus.ts";
import type { RoundTrip } from "./round-trip.ts";
import type { TcpSample } from "./tcp-sample.ts";

export interface FlightReading {
  /** The bytes delivered since the previous sample. */
  readonly deliveredBytes: number;
  /** The mean of the last few round trips. Undefined until the samples span that time. */
  readonly bytesPerMs: number | undefined;
  /** The longest recent pause in delivery, beyond one round trip. It decays within seconds. */
  readonly stallMs: number;
  /** The rate's recent deviation from its mean, as a fraction of that mean. */
  readonly variation: number;
}

const RATE_SPAN = { roundTrips: 3, leastMs: 75 } as const;

interface Mark {
  readonly atMs: number;
  readonly segments: number;
}

export class FlightMeter {
  /** The recent counts of delivered segments. */
  #delivered: Mark[] = [];
  #previous: Mark | undefined;
  #progressAtMs: number | undefined;
  #stallMs = 0;
  #meanRate: number | undefined;
  /** Until the rate has proved steady, it counts as varying. */
  #variation = 0.2;
  #previousRoundTripMs = Number.POSITIVE_INFINITY;

  read(sample: TcpSample, roundTrip: RoundTrip, nowMs: number): FlightReading {
    const present = { atMs: nowMs, segments: sample.deliveredSegments };
    const previous = this.#previous ?? present;
    this.#previous = present;
    const deliveredBytes = segmentsBetween(previous, present) * sample.segmentBytes;

    this.#stallMs *= Math.exp((previous.atMs - nowMs) / FLIGHT_METER_TIMING.stallFadesMs);
    // Nothing samples the end of a transfer, so its last delivery is noticed only when the next transfer begins.
    const wasWatched = nowMs - previous.atMs <= FLIGHT_METER_TIMING.longestStallMs;
    if (deliveredBytes > 0 && wasWatched) {
      const stallMs = nowMs - (this.#progressAtMs ?? nowMs) - this.#previousRoundTripMs;
      this.#stallMs = Math.max(this.#stallMs, Math.min(FLIGHT_METER_TIMING.longestStallMs, stallMs));
    }
    if (deliveredBytes > 0 || sample.inFlightBytes === 0) this.#progressAtMs = nowMs;
    // The link has had nothing to send, so the time until its next delivery is not a stall.
    if (sample.sentBytes <= sample.acknowledgedBytes) this.#progressAtMs = undefined;
    this.#previousRoundTripMs = roundTrip.currentMs;

    const segmentsPerMs = this.#measureRate(present, roundTrip.floorMs);
    if (segmentsPerMs !== undefined) this.#noteRate(segmentsPerMs, nowMs - previous.atMs);
    return {
      deliveredBytes,
      bytesPerMs: segmentsPerMs === undefined ? undefined : segmentsPerMs * sample.segmentBytes,
      stallMs: this.#stallMs,
      variation: this.#variation,
    };
  }

  /** Discards the rate's history, because the link has sent less than it could. The next delivery begins a new one. */
  restartRate(): void {
    this.#delivered = [];
  }

  #noteRate(rate: number, elapsedMs: number): void {
    const weight = Math.min(1, elapsedMs / FLIGHT_METER_TIMING.variationMs);
    const mean = this.#meanRate ?? rate;
    const deviation = rate === mean ? 0 : Math.abs(rate - mean) / Math.max(rate, mean);
    this.#meanRate = mean + weight * (rate - mean);
    this.#variation += weight * (deviation - this.#variation);
  }

  #measureRate(present: Mark, floorMs: number): number | undefined {
    const spanMs = Math.max(RATE_SPAN.leastMs, RATE_SPAN.roundTrips * floorMs);
    const isOld = (mark: Mark | undefined): mark is Mark => mark !== undefined && present.atMs - mark.atMs >= spanMs;
    this.#delivered.push(present);
    while (isOld(this.#delivered[1])) this.#delivered.shift();
    const [first] = this.#delivered;
    return isOld(first) ? segmentsBetween(first, present) / (present.atMs - first.atMs) : undefined;
  }
}

function segmentsBetween(earlier: Mark, later: Mark): number {
  return (later.segments - earlier.segments) >>> 0;
}
