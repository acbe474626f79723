/**
 * The congestion controller of a bulk link. The kernel's BBR does most of the work, and this controller corrects it.
 * docs/internals/congestion.md gives the evidence for each correction. Pure.
 */

import { CONTROLLER_TIMING } from "../../../base/timing/pegasus.ts";
import { BackOff } from "./back-off.ts";
import { DelayWindow } from "./delay-window.ts";
import { Drains } from "./drains.ts";
import { Pacing } from "./pacing.ts";
import { type PathEstimate, PathEstimator } from "./path-estimator.ts";
import type { PathRate } from "./path-rate.ts";
import type { BbrModel, TcpSample } from "./tcp-sample.ts";

export interface Observation {
  readonly sample: TcpSample;
  /** Undefined unless the socket uses BBR now. */
  readonly model: BbrModel | undefined;
  /** The size of the write that follows, or 0. */
  readonly writeBytes: number;
  /** Whether a call or an interactive flow shares the path. */
  readonly isYielding: boolean;
  readonly nowMs: number;
  /** A clock that all links share. It may be set. */
  readonly wallClockMs: number;
}

export interface Decision {
  /**
   * What the kernel must do, with its present congestion window:
   * - `resume`: restart BBR, because a transfer begins after a rest.
   * - `restart`: return to BBR after a takeover, or to its startup phase because the path has become faster.
   * - `slow-start`: leave BBR, and enlarge the congestion window as far as the link uses it.
   */
  readonly action: "resume" | "restart" | "slow-start" | undefined;
  /** The highest pace. */
  readonly bytesPerMs: number | undefined;
  /** The most data that the kernel may hold. */
  readonly windowBytes: number | undefined;
}

/** The highest pace in a takeover, as a multiple of one window during the floor. */
const TAKEOVER_GAIN = 1.1;

export class CongestionController {
  readonly #estimator: PathEstimator;
  readonly #pacing = new Pacing();
  readonly #backOff = new BackOff();
  readonly #window = new DelayWindow();
  readonly #drains = new Drains();
  #hasBbr = false;
  #queuedAtMs = Number.NEGATIVE_INFINITY;

  constructor(rate: PathRate) {
    this.#estimator = new PathEstimator(rate);
  }

  /** Call it before the first write after a pause, and every few milliseconds while the link has data. */
  next({ sample, model, writeBytes, isYielding, nowMs, wallClockMs }: Observation): Decision {
    const path = this.#estimator.update(sample, nowMs, { isHolding: this.#window.isFull(sample), isYielding });
    this.#hasBbr ||= model !== undefined;
    // The delay window takes over from BBR. Other algorithms do not depend on the minimum round trip.
    const isTakenOver = this.#hasBbr && path.roundTrip.isShifted;
    const ownBytes = this.#ownWindow(path, isTakenOver, isYielding);
    const needsDrains = this.#hasBbr || isYielding || this.#drains.windowBytes !== undefined;
    if (needsDrains && this.#drains.update(path, ownBytes !== undefined, wallClockMs))
      this.#estimator.noteDrained(sample);
    const windowBytes = this.#drains.windowBytes ?? ownBytes;
    if (!this.#hasBbr) return { action: undefined, bytesPerMs: undefined, windowBytes };

    const resumes = writeBytes > 0 && this.#pacing.resumes(path, writeBytes);
    if (resumes) this.#estimator.noteRest();
    // An idle link returns to BBR, because the kernel shrinks the window of any other algorithm during a pause.
    if (isTakenOver && ownBytes !== undefined && !sample.isIdle) {
      const isSlowStarting = model === undefined && sample.thresholdBytes > ownBytes;
      const ofWindow = (TAKEOVER_GAIN * ownBytes) / path.roundTrip.floorMs;
      const bytesPerMs = lower(ofWindow, this.#pacing.limit(path, undefined));
      return { action: isSlowStarting ? undefined : "slow-start", bytesPerMs, windowBytes };
    }
    const isOutgrown = this.#pacing.hasOutgrownLimit(path, model) && !isYielding;
    if (resumes || isOutgrown || model === undefined)
      return { action: resumes ? "resume" : "restart", bytesPerMs: this.#pacing.limit(path, undefined), windowBytes };
    const bytesPerMs = lower(this.#pacing.limit(path, model), this.#backOff.limit(path, model, isYielding));
    return { action: undefined, bytesPerMs, windowBytes };
  }

  #ownWindow(path: PathEstimate, isTakenOver: boolean, isYielding: boolean): number | undefined {
    if (path.roundTrip.isQueued) this.#queuedAtMs = path.nowMs;
    const hasQueued = path.nowMs - this.#queuedAtMs <= CONTROLLER_TIMING.calmMs;
    if (isTakenOver || (isYielding && hasQueued))
      return this.#window.next(path, this.#drains.windowBytes !== undefined);
    this.#window.lift();
    return undefined;
  }
}

function lower(a: number | undefined, b: number | undefined): number | undefined {
  return a === undefined || b === undefined ? (a ?? b) : Math.min(a, b);
}
