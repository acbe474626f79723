/**
 * Connects a link's socket to congestion/: it samples the kernel's counters, and applies the decisions. It also sets the
 * socket priority by which loss repair selects the link's packets.
 */

import type net from "node:net";
import { PACING_TIMING } from "../../base/timing/pegasus.ts";
import { SMALL_FLOWS_PRIORITY, TRANSFER_START_PRIORITY } from "../../plan/desired/names.ts";
import * as TIMERS from "../flows/timers.ts";
import { CongestionController, type Decision } from "./congestion/controller.ts";
import { PathEstimator } from "./congestion/path-estimator.ts";
import type { PathRate } from "./congestion/path-rate.ts";
import { limitRate, restartBbr, setPriority, slowStart } from "./socket.ts";
import { measurePath, modelOf, type PathMeasure } from "./tcp-info.ts";

/** A link with this much data in the kernel carries a transfer, and not just acknowledgements or requests. */
const TRANSFER_BYTES = 8 * 1024;
/** TCP acknowledges every second segment at once, and delays the acknowledgement of a lone segment. */
const LEAST_WRITE_SEGMENTS = 2;
/** A write leaves this much of its last segment to the headers of TLS and of the frames. */
const HEADER_BYTES = 48;
/** The kernel reports a smaller segment size while the link has no route. Such a sample says nothing about the path. */
const LEAST_SEGMENT_BYTES = 256;

export class LinkControl {
  readonly #socket: net.Socket;
  readonly #rate: PathRate;
  /** A link counts as bulk during its handshake, before its channel is known. A link of small flows only measures. */
  #control: CongestionController | PathEstimator;
  #yieldsUntilMs = Number.NEGATIVE_INFINITY;
  #bytesPerMs: number | undefined;
  #windowBytes: number | undefined;
  #roomBytes = Number.POSITIVE_INFINITY;
  #waiting: (() => void)[] = [];
  #priority = 0;
  /** The end of the first round trip of the latest transfer. */
  #startEndsAtMs = Number.NEGATIVE_INFINITY;
  #timer: NodeJS.Timeout | undefined;

  constructor(socket: net.Socket, rate: PathRate) {
    this.#socket = socket;
    this.#rate = rate;
    this.#control = new CongestionController(rate);
  }

  /** The maximum size of the next write. */
  get roomBytes(): number {
    return this.#roomBytes;
  }

  /** Whether a write waits for room in the window. */
  get isHolding(): boolean {
    return this.#waiting.length > 0;
  }

  carrySmallFlows(): void {
    this.#control = new PathEstimator(this.#rate);
    this.#apply({ action: undefined, bytesPerMs: undefined, windowBytes: undefined });
    this.#setPriority(SMALL_FLOWS_PRIORITY);
  }

  /** Keeps the path's queue short for the next few seconds. */
  yieldToInteractive(): void {
    this.#yieldsUntilMs = performance.now() + TIMERS.yieldForMs;
  }

  /** Calls `ready` as soon as the window has room for another write. */
  pass(ready: () => void): void {
    if (this.#windowBytes === undefined) {
      ready();
      return;
    }
    this.#waiting.push(ready);
    this.#poll();
  }

  /**
   * Call it before a write, at most every few milliseconds. The kernel does not report acknowledgements, so this class then
   * polls until the transfer has ended.
   */
  adapt(sample: PathMeasure, nowMs: number, writeBytes = 0): void {
    if (this.#control instanceof PathEstimator) {
      this.#control.update(sample, nowMs);
      return;
    }
    if (sample.segmentBytes >= LEAST_SEGMENT_BYTES) {
      const isYielding = nowMs <= this.#yieldsUntilMs;
      const model = modelOf(this.#socket);
      const decision = this.#control.next({ sample, model, writeBytes, isYielding, nowMs, wallClockMs: Date.now() });
      this.#apply(decision);
      this.#labelStart(decision.action === "resume", sample.leastRoundTripMs, nowMs);
    }
    const heldBytes = sample.inFlightBytes + sample.unsentBytes;
    const segments = Math.floor(((this.#windowBytes ?? Number.POSITIVE_INFINITY) - heldBytes) / sample.segmentBytes);
    this.#roomBytes = Math.max(LEAST_WRITE_SEGMENTS, segments) * sample.segmentBytes - HEADER_BYTES;

    clearTimeout(this.#timer);
    if (this.#windowBytes !== undefined && (!sample.isIdle || writeBytes > 0)) this.#pollIn(TIMERS.pollFlightEveryMs);
    else if (heldBytes + writeBytes >= TRANSFER_BYTES) this.#pollIn(TIMERS.adaptLinkEveryMs);
    if (writeBytes === 0 && (segments >= LEAST_WRITE_SEGMENTS || sample.isIdle)) this.#release();
  }

  #pollIn(delayMs: number): void {
    this.#timer = setTimeout(() => this.#poll(), delayMs).unref();
  }

  #poll(): void {
    const sample = measurePath(this.#socket);
    if (sample === undefined) this.#release();
    else this.adapt(sample, performance.now());
  }

  #release(): void {
    for (const ready of this.#waiting.splice(0)) ready();
  }

  #apply({ action, bytesPerMs, windowBytes }: Decision): void {
    if (action !== undefined) {
      // BBR derives its first pace from the limit in force.
      this.#setLimit(undefined);
      if (action === "slow-start") slowStart(this.#socket);
      else restartBbr(this.#socket);
    }
    this.#setLimit(bytesPerMs);
    this.#windowBytes = windowBytes;
  }

  #setLimit(bytesPerMs: number | undefined): void {
    if (bytesPerMs !== this.#bytesPerMs) limitRate(this.#socket, bytesPerMs);
    this.#bytesPerMs = bytesPerMs;
  }

  /** Labels the first round trip of a transfer. On a lossy path, repair/transfer-replay.ts sends it again. */
  #labelStart(isStart: boolean, roundTripMs: number, nowMs: number): void {
    if (isStart && roundTripMs >= PACING_TIMING.replayFromMs) this.#startEndsAtMs = nowMs + roundTripMs;
    this.#setPriority(nowMs <= this.#startEndsAtMs ? TRANSFER_START_PRIORITY : 0);
  }

  #setPriority(priority: number): void {
    if (priority !== this.#priority) setPriority(this.#socket, priority);
    this.#priority = priority;
  }
}
