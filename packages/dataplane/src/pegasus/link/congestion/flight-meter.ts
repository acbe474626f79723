/** Derives a link's round trip, delivery rate and stalls from the kernel's counters, which are polled every few milliseconds. Pure. */
import { FLIGHT_METER_TIMING } from "../../../base/timing/pegasus.ts";

/** The kernel's counters of a connection. */
export interface FlightSample {
  /** The smoothed and the minimum round-trip time. */
  readonly roundTripMs: number;
  readonly leastRoundTripMs: number;
  readonly segmentBytes: number;
  /** The bytes that are on the path: sent, and neither acknowledged nor lost. */
  readonly inFlightBytes: number;
  /** Positions in the stream. */
  readonly sentBytes: number;
  readonly acknowledgedBytes: number;
  /** The segments that have arrived, including segments after a lost segment. The counter has 32 bits. */
  readonly deliveredSegments: number;
}

export interface FlightReading {
  readonly roundTripMs: number;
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
  readonly value: number;
}

export class FlightMeter {
  /** The positions that are not acknowledged yet, with the times at which they were sent. */
  readonly #sent: Mark[] = [];
  /** The recent counts of delivered segments. */
  #delivered: Mark[] = [];
  #previous: Mark | undefined;
  #latestRoundTripMs = Number.POSITIVE_INFINITY;
  #progressAtMs: number | undefined;
  #stallMs = 0;
  #meanRate: number | undefined;
  /** Until the rate has proved steady, it counts as varying. */
  #variation = 0.2;
  #previousRoundTripMs = Number.POSITIVE_INFINITY;

  /** @param floorMs the round trip without this link's own queue. */
  read(sample: FlightSample, floorMs: number, nowMs: number): FlightReading {
    const present = { atMs: nowMs, value: sample.deliveredSegments };
    const previous = this.#previous ?? present;
    this.#previous = present;
    const deliveredBytes = segmentsBetween(previous, present) * sample.segmentBytes;

    this.#stallMs *= Math.exp((previous.atMs - nowMs) / FLIGHT_METER_TIMING.stallFadesMs);
    if (deliveredBytes > 0) {
      const stallMs = nowMs - (this.#progressAtMs ?? nowMs) - this.#previousRoundTripMs;
      this.#stallMs = Math.max(this.#stallMs, Math.min(FLIGHT_METER_TIMING.longestStallMs, stallMs));
    }
    if (deliveredBytes > 0 || sample.inFlightBytes === 0) this.#progressAtMs = nowMs;
    // The link has had nothing to send, so the time until its next delivery is not a stall.
    if (sample.sentBytes <= sample.acknowledgedBytes) this.#progressAtMs = undefined;

    const roundTripMs = this.#measureRoundTrip(sample, nowMs);
    this.#previousRoundTripMs = roundTripMs;
    const segmentsPerMs = this.#measureRate(present, floorMs);
    if (segmentsPerMs !== undefined) this.#noteRate(segmentsPerMs, nowMs - previous.atMs);
    return {
      roundTripMs,
      deliveredBytes,
      bytesPerMs: segmentsPerMs === undefined ? undefined : segmentsPerMs * sample.segmentBytes,
      stallMs: this.#stallMs,
      variation: this.#variation,
    };
  }

  /** Discards the rate's history, because the link has sent less than it could. */
  restartRate(): void {
    this.#delivered = [];
  }

  /**
   * Returns the lower of two estimates. The kernel's smoothed round trip lags by seconds if few packets flow. The time
   * until a position is acknowledged does not lag, but a lost packet lengthens it.
   */
  #measureRoundTrip({ sentBytes, acknowledgedBytes, roundTripMs }: FlightSample, nowMs: number): number {
    while (this.#sent[0] !== undefined && this.#sent[0].value <= acknowledgedBytes) {
      this.#latestRoundTripMs = nowMs - this.#sent[0].atMs;
      this.#sent.shift();
    }
    if (sentBytes > (this.#sent.at(-1)?.value ?? acknowledgedBytes)) this.#sent.push({ atMs: nowMs, value: sentBytes });
    return Math.min(roundTripMs, this.#latestRoundTripMs);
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
  return (later.value - earlier.value) >>> 0;
}
