/**
 * Decides which writes of small flows leave at once. BBR spreads a write over a share of the round trip, and stops every ten
 * seconds to measure the path. Both only delay a link that is mostly idle. Pure.
 */

export interface IdleSample {
  readonly roundTripMs: number;
  readonly leastRoundTripMs: number;
  readonly unsentBytes: number;
  /** The time since the last data was sent, and the retransmission timeout. */
  readonly silentMs: number;
  readonly timeoutMs: number;
}

/** On a shorter path, pacing delays nothing that anybody notices. */
export const SHORTEST_PATH_MS = 3;
/** A line's queue should hold this much. The allowance returns within an eighth of a round trip. */
const BURST_BYTES = 64 * 1024;
/** Such a write adds nothing to a long queue. */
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
    // After a pause of a whole timeout, the kernel would shrink the window of any other algorithm than BBR.
    const isWindowKept = path.silentMs < path.timeoutMs * 0.9;
    const hasRoom = path.unsentBytes === 0 && (bytes <= SMALL_BYTES || roundTripMs < 2 * leastRoundTripMs + 10);
    if (!isWindowKept || !hasRoom || bytes > this.#bytes) return false;
    this.#bytes -= bytes;
    return true;
  }
}
