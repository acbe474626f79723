/**
 * Decides which writes of small flows are sent without pacing. BBR spreads a write over a fraction of the round trip,
 * and pauses every ten seconds to measure the path. On a mostly idle link, both only add delay. Pure.
 */

export interface IdleSample {
  readonly roundTripMs: number;
  readonly leastRoundTripMs: number;
  readonly unsentBytes: number;
  /** The time since the last data was sent, and the retransmission timeout. */
  readonly silentMs: number;
  readonly timeoutMs: number;
}

/**
 * The size of the allowance, which an uplink's queue should be able to hold. It refills within an eighth of a round
 * trip.
 */
const BURST_BYTES = 64 * 1024;
/** A write up to this size adds little to a long queue, so it may skip pacing even then. */
const SMALL_BYTES = 4 * 1024;
const REFILL_SHARE = 1 / 8;

export class BurstAllowance {
  #bytes = BURST_BYTES;
  #at = 0;

  /** Whether this write may leave without pacing. */
  take(bytes: number, path: IdleSample, nowMs: number): boolean {
    const { roundTripMs, leastRoundTripMs } = path;
    const refilled = (BURST_BYTES * (nowMs - this.#at)) / (leastRoundTripMs * REFILL_SHARE);
    this.#bytes = Math.min(BURST_BYTES, this.#bytes + refilled);
    this.#at = nowMs;
    // After a pause of a whole timeout, the kernel would shrink the window of any algorithm other than BBR.
    const isWindowKept = path.silentMs < path.timeoutMs * 0.9;
    const hasRoom = path.unsentBytes === 0 && (bytes <= SMALL_BYTES || roundTripMs < 2 * leastRoundTripMs + 10);
    if (!isWindowKept || !hasRoom || bytes > this.#bytes) return false;
    this.#bytes -= bytes;
    return true;
  }
}
