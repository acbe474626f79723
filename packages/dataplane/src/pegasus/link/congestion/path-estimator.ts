/** Turns the kernel's samples of a link into the one estimate of its path that all corrections share. Pure. */

import { PATH_ESTIMATOR_TIMING } from "../../../base/timing/pegasus.ts";
import { DeliveryMeter, type Fullness } from "./delivery-meter.ts";
import { FlightMeter, type FlightReading } from "./flight-meter.ts";
import type { PathRate, RateState } from "./path-rate.ts";
import { type RoundTrip, RoundTripEstimator } from "./round-trip.ts";
import type { TcpSample } from "./tcp-sample.ts";

export interface PathEstimate {
  readonly sample: TcpSample;
  readonly nowMs: number;
  readonly roundTrip: RoundTrip;
  /** What the path can carry. */
  readonly rate: RateState;
  /** What this link has got lately. */
  readonly flight: FlightReading;
  readonly fullness: Fullness;
}

export interface LinkState {
  /** Whether Pegasus holds data back, because the link's own window is full. */
  readonly isHolding: boolean;
  readonly isYielding: boolean;
}

const UNCONTROLLED: LinkState = { isHolding: false, isYielding: false };

export class PathEstimator {
  readonly #rate: PathRate;
  readonly #roundTrips = new RoundTripEstimator();
  readonly #deliveries = new DeliveryMeter();
  readonly #flight = new FlightMeter();
  /** The highest rates of this period and of the previous period. */
  #best: { current: RateState; previous: RateState; readonly untilMs: number } | undefined;
  #wasShifted = false;

  /** @param rate shared by the links of the path, which all add their deliveries. */
  constructor(rate: PathRate) {
    this.#rate = rate;
  }

  /** Call it before the first write after a pause, and every few milliseconds while the link has data. */
  update(sample: TcpSample, nowMs: number, { isHolding, isYielding }: LinkState = UNCONTROLLED): PathEstimate {
    const roundTrip = this.#roundTrips.update(sample, this.#rate.bytesPerMs, nowMs, isYielding);
    const delivery = this.#deliveries.read(sample, roundTrip, nowMs, isHolding);
    const { fullness } = this.#deliveries;
    // Behind a neighbour's queue, a delivery only shows this link's share of the path.
    const isShare = roundTrip.isShifted && fullness === "queuing";
    if (delivery !== undefined) this.#rate.note(isShare ? { ...delivery, isPathFull: false } : delivery);
    this.#undoStarvation(roundTrip.isShifted, nowMs);
    // The link's rate counts from the first acknowledgements after a pause.
    if (roundTrip.isMeasuring) this.#flight.restartRate();
    const flight = this.#flight.read(sample, roundTrip, nowMs);
    return { sample, nowMs, roundTrip, rate: this.#rate.state, flight, fullness };
  }

  /** Call it when the link has paused until its own queue was empty. */
  noteDrained(sample: TcpSample): void {
    this.#roundTrips.measureFloor(sample, "drain");
  }

  /** Call it before the first write of a transfer. */
  noteRest(): void {
    this.#deliveries.restart();
  }

  /** Until a shift is noticed, the link's own window lowers the measured rate. So a shift restores the rate from before. */
  #undoStarvation(isShifted: boolean, nowMs: number): void {
    const { state } = this.#rate;
    if (this.#best === undefined || nowMs > this.#best.untilMs) {
      const isAdjacent = this.#best !== undefined && nowMs < this.#best.untilMs + PATH_ESTIMATOR_TIMING.bestRateMs;
      const previous = isAdjacent ? this.#best?.current : undefined;
      this.#best = { current: state, previous: previous ?? state, untilMs: nowMs + PATH_ESTIMATOR_TIMING.bestRateMs };
    }
    if (state.bytesPerMs >= this.#best.current.bytesPerMs) this.#best.current = state;
    if (isShifted && !this.#wasShifted) {
      this.#rate.restore(this.#best.previous);
      this.#rate.restore(this.#best.current);
    }
    this.#wasShifted = isShifted;
  }
}
