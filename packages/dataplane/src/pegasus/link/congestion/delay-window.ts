/**
 * Computes the bulk data that a link should have in flight: what the path delivers at the link's recent rate during the
 * floor plus an **allowance** for the link's own queue, as in FAST TCP. Pure.
 *
 * Unlike BBR's window, this window follows a falling rate at once, and it follows a floor that has risen.
 */

import { DELAY_WINDOW_TIMING } from "../../../base/timing/pegasus.ts";
import type { PathEstimate } from "./path-estimator.ts";
import type { TcpSample } from "./tcp-sample.ts";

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
} as const;
/**
 * Beside a neighbour, a link takes this share of the path's rate. Shares are in proportion to the data in flight, so without
 * a known rate, the link aims at a round trip of about two floors. It never aims at more than `mostFloors`.
 */
const FAIR = { share: 0.5, floors: 1.9, mostFloors: 2.5 } as const;
/** Links that share a queue converge on equal windows, because each link adds these segments. */
const EXTRA_SEGMENTS = 3;
const FEWEST_SEGMENTS = 4;
/** The window shrinks by at most this share of the delivered bytes. So it halves in a round trip, and an outage does not change it. */
const SHRINK_SHARE = 0.5;
const DRAINING_SHRINK_SHARE = 1.5;

export class DelayWindow {
  #bytes: number | undefined;
  /** The round trip at which the path's queue last overflowed. */
  #overflow = { roundTripMs: 0, atMs: Number.NEGATIVE_INFINITY };

  lift(): void {
    this.#bytes = undefined;
  }

  /** Whether the window has no room for a write, which has at least two segments. */
  isFull({ inFlightBytes, unsentBytes, segmentBytes }: TcpSample): boolean {
    return this.#bytes !== undefined && inFlightBytes + unsentBytes + 2 * segmentBytes > this.#bytes;
  }

  /** Returns undefined until the link's queue has exceeded the allowance, or the floor has shifted. */
  next(path: PathEstimate, isDraining: boolean): number | undefined {
    const { sample, roundTrip, flight, fullness } = path;
    if (roundTrip.isShifted) this.#bytes = this.#afterShift(path);
    const longestMs = this.#longestMs(path);
    if (flight.bytesPerMs !== undefined) {
      const targetMs = Math.max(fairMs(path, flight.bytesPerMs), Math.min(wantedMs(path), longestMs));
      const fittingBytes = flight.bytesPerMs * targetMs + EXTRA_SEGMENTS * sample.segmentBytes;
      // Without a queue, a low rate only means that the link had little to send.
      const isTooLarge = roundTrip.currentMs > targetMs || fullness === "dropping";
      // After a drain, a window that is still too large would fill the queue again.
      const share = isDraining && !roundTrip.isShifted ? DRAINING_SHRINK_SHARE : SHRINK_SHARE;
      const shrinkBytes = isTooLarge ? share * flight.deliveredBytes : 0;
      if (this.#bytes !== undefined) this.#bytes = Math.max(fittingBytes, this.#bytes - shrinkBytes);
      else if (isTooLarge && roundTrip.isQueued) this.#bytes = fittingBytes;
    }
    return this.#bytes === undefined ? undefined : Math.max(FEWEST_SEGMENTS * sample.segmentBytes, this.#bytes);
  }

  /** The window starts as the kernel's. Without a queue, it doubles in each round trip until it holds the known rate. */
  #afterShift({ sample, roundTrip, flight, rate }: PathEstimate): number {
    const knownBytes = rate.bytesPerMs > 0 ? rate.bytesPerMs * roundTrip.floorMs : Number.POSITIVE_INFINITY;
    const bytes = this.#bytes ?? Math.min(sample.windowBytes, knownBytes);
    const hasRoom = bytes < knownBytes && !exceedsFloor(roundTrip);
    return hasRoom ? Math.min(knownBytes, bytes + flight.deliveredBytes) : bytes;
  }

  /** For a while after an overflow, the link uses at most half of the path's queue. */
  #longestMs({ roundTrip, fullness, nowMs }: PathEstimate): number {
    const { currentMs, floorMs, noiseMs } = roundTrip;
    const isRecent = nowMs - this.#overflow.atMs <= DELAY_WINDOW_TIMING.overflowMs;
    if (fullness === "dropping")
      this.#overflow = { roundTripMs: Math.max(currentMs, isRecent ? this.#overflow.roundTripMs : 0), atMs: nowMs };
    return isRecent
      ? floorMs + Math.max(noiseMs, (this.#overflow.roundTripMs - floorMs) / 2)
      : Number.POSITIVE_INFINITY;
  }
}

function exceedsFloor({ currentMs, floorMs, noiseMs }: PathEstimate["roundTrip"]): boolean {
  return currentMs > floorMs + noiseMs;
}

/** The floor plus the allowance. */
function wantedMs({ roundTrip, flight, rate }: PathEstimate): number {
  const { floorMs, leastMs, noiseMs, isShifted } = roundTrip;
  const reserveMs = Math.max(ALLOWANCE.leastMs, ALLOWANCE.roundTripShare * leastMs);
  const neededShare = Math.min(1, Math.max(ALLOWANCE.steadyShare, flight.variation / ALLOWANCE.variation));
  const allowanceMs = neededShare * reserveMs + ALLOWANCE.stallShare * flight.stallMs;
  if (isShifted) return (rate.isLimit ? 1 : FAIR.floors) * floorMs + allowanceMs;
  // A floor that is a little raised may be a neighbour's short queue, so the link may add as much again.
  return floorMs + allowanceMs + Math.max(0, floorMs - leastMs - noiseMs);
}

/** The time in which the link's rate delivers the window that gives the link its fair share. 0 if that share is unknown. */
function fairMs({ roundTrip, rate }: PathEstimate, bytesPerMs: number): number {
  if (!roundTrip.isShifted || !rate.isLimit) return 0;
  const fairBytes = FAIR.share * rate.bytesPerMs * roundTrip.currentMs;
  return Math.min(FAIR.mostFloors * roundTrip.floorMs, fairBytes / bytesPerMs);
}
