/** The corrections for a link of small flows, which is mostly idle. Pure. */

import type { RateState } from "./path-rate.ts";

export interface IdleSample {
  readonly roundTripMs: number;
  readonly leastRoundTripMs: number;
  readonly unsentBytes: number;
}

export interface WindowSample {
  readonly leastRoundTripMs: number;
  readonly windowBytes: number;
  readonly isRecovering: boolean;
}

/**
 * The size of the allowance for bursts, which an uplink's queue should be able to hold. It refills within an eighth of a round
 * trip.
 */
const BURST_BYTES = 64 * 1024;
/** A write up to this size adds little to a long queue, so it may hurry even then. */
const SMALL_BYTES = 4 * 1024;
const REFILL_SHARE = 1 / 8;

/**
 * More than this share of the path's bandwidth-delay product would fill the path together with its duplicates, and so needs
 * the controller of a bulk link. A warm window holds all that one small flow sends at once.
 */
const WINDOW = { productShare: 0.5, leastBytes: 32 * 1024, warmBytes: 64 * 1024 } as const;

export class SmallFlowsControl {
  #bytes = BURST_BYTES;
  #at = 0;
  /** The congestion window before the latest recovery. */
  #windowBytes = 0;

  /**
   * The data that the link may hold before flows overflow to a bulk link. A recovery shrinks the congestion window for a
   * round trip. That does not count, because the flows would lose their duplicates on the bulk link.
   */
  windowBytes(path: WindowSample, rate: RateState | undefined): number {
    if (!path.isRecovering) this.#windowBytes = path.windowBytes;
    const windowBytes = Math.max(this.#windowBytes, path.windowBytes);
    // Any overflow counts as a download, beside which few packets get duplicates. So a warm link keeps all small flows.
    if (windowBytes >= WINDOW.warmBytes) return Number.POSITIVE_INFINITY;
    // A rate that is only a lower bound would keep the flows from ever exceeding it.
    if (rate?.isLimit !== true) return windowBytes;
    const shareBytes = Math.floor(WINDOW.productShare * rate.bytesPerMs * path.leastRoundTripMs);
    return Math.min(windowBytes, Math.max(WINDOW.leastBytes, shareBytes));
  }

  /**
   * Whether BBR should restart for this write. It paces at the rate that it has measured, which is low on a mostly idle link,
   * and pauses every ten seconds to measure the path. A restart paces by the window, and postpones the pause.
   */
  takeBurst(bytes: number, path: IdleSample, nowMs: number): boolean {
    const { roundTripMs, leastRoundTripMs } = path;
    const refilled = (BURST_BYTES * (nowMs - this.#at)) / (leastRoundTripMs * REFILL_SHARE);
    this.#bytes = Math.min(BURST_BYTES, this.#bytes + refilled);
    this.#at = nowMs;
    const hasRoom = path.unsentBytes === 0 && (bytes <= SMALL_BYTES || roundTripMs < 2 * leastRoundTripMs + 10);
    if (!hasRoom || bytes > this.#bytes) return false;
    this.#bytes -= bytes;
    return true;
  }
}
