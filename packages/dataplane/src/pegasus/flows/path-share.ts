import * as TIMERS from "./timers.ts";

/** Estimates the share of a path's rate that each transfer gets. Pure. */

/** More transfers count as this many, so that a fast path keeps the large reads that it needs. */
const MOST_TRANSFERS = 16;

export class PathShare {
  /** The most transfers that have waited at once, in this period and in the previous period. */
  #transfers = { current: 0, previous: 0 };
  #periodEndsAt = 0;

  /** @param waitingTransfers a transfer with a short queue waits only some of the time, so the recent maximum counts. */
  of(pathBytesPerMs: number, waitingTransfers: number, nowMs: number): number {
    if (nowMs >= this.#periodEndsAt) {
      const isAdjacent = nowMs < this.#periodEndsAt + TIMERS.sharePeriodMs;
      this.#transfers = { current: 0, previous: isAdjacent ? this.#transfers.current : 0 };
      this.#periodEndsAt = nowMs + TIMERS.sharePeriodMs;
    }
    const transfers = this.#transfers;
    transfers.current = Math.max(transfers.current, waitingTransfers);
    return pathBytesPerMs / Math.min(MOST_TRANSFERS, Math.max(1, transfers.current, transfers.previous));
  }
}
