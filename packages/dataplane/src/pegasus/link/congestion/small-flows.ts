/** Decides how much data a link of small flows may hold before the flows overflow to a bulk link. Pure. */

import type { RateState } from "./path-rate.ts";

export interface WindowSample {
  readonly leastRoundTripMs: number;
  readonly windowBytes: number;
  readonly isRecovering: boolean;
}

/**
 * More than this share of the path's bandwidth-delay product would fill the path together with its duplicates, and so needs
 * the controller of a bulk link.
 */
const WINDOW = { productShare: 0.5, leastBytes: 32 * 1024 } as const;

export class SmallFlowsWindow {
  /** The congestion window before the latest recovery. */
  #windowBytes = 0;

  /**
   * A recovery shrinks the congestion window for a round trip. That does not count, because the flows would lose their
   * duplicates on the bulk link.
   */
  bytes(path: WindowSample, rate: RateState | undefined): number {
    if (!path.isRecovering) this.#windowBytes = path.windowBytes;
    const windowBytes = Math.max(this.#windowBytes, path.windowBytes);
    // A rate that is only a lower bound would keep the flows from ever exceeding it.
    if (rate?.isLimit !== true) return windowBytes;
    const shareBytes = Math.floor(WINDOW.productShare * rate.bytesPerMs * path.leastRoundTripMs);
    return Math.min(windowBytes, Math.max(WINDOW.leastBytes, shareBytes));
  }
}
