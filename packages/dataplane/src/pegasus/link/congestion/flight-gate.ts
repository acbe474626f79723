/** Holds back the next write of a bulk link while the kernel holds a full {@link DelayWindow} of its data. */

import * as TIMERS from "../../flows/timers.ts";
import { DelayWindow } from "./delay-window.ts";
import type { FlightSample } from "./flight-meter.ts";

export interface GateSample extends FlightSample {
  readonly unsentBytes: number;
  readonly isIdle: boolean;
}

/** TCP acknowledges every second segment at once, and delays the acknowledgement of a lone segment. */
const LEAST_WRITE_SEGMENTS = 2;
/** A write leaves this much of its last segment to the headers of TLS and of the frames. */
const HEADER_BYTES = 48;
/** The kernel reports a smaller segment size while the link has no route. Such a sample says nothing about the path. */
const LEAST_SEGMENT_BYTES = 256;

export class FlightGate {
  readonly #measure: () => GateSample | undefined;
  readonly #window = new DelayWindow();
  #activeUntilMs = Number.NEGATIVE_INFINITY;
  #timer: NodeJS.Timeout | undefined;
  #waiting: (() => void)[] = [];
  #roomBytes = Number.POSITIVE_INFINITY;

  /** @param measure returns undefined if the connection has ended. */
  constructor(measure: () => GateSample | undefined) {
    this.#measure = measure;
  }

  /** The maximum size of the next write. */
  get roomBytes(): number {
    return this.#roomBytes;
  }

  get isHolding(): boolean {
    return this.#waiting.length > 0;
  }

  /** Applies the window for the next few seconds. */
  activate(): void {
    this.#activeUntilMs = performance.now() + TIMERS.yieldForMs;
  }

  /** Calls `ready` as soon as the window has room for another write. */
  pass(ready: () => void): void {
    if (this.#timer === undefined && performance.now() > this.#activeUntilMs) {
      ready();
      return;
    }
    this.#waiting.push(ready);
    this.#poll();
  }

  /** The kernel does not report acknowledgements, so the gate polls until the link is idle. */
  #poll(): void {
    const sample = performance.now() > this.#activeUntilMs ? undefined : this.#measure();
    if (sample === undefined || sample.isIdle) {
      clearInterval(this.#timer);
      this.#timer = undefined;
    } else this.#timer ??= setInterval(() => this.#poll(), TIMERS.pollFlightEveryMs).unref();

    const isPlausible = sample !== undefined && sample.segmentBytes >= LEAST_SEGMENT_BYTES;
    const windowBytes = isPlausible ? this.#window.next(sample, Date.now()) : undefined;
    if (sample === undefined || windowBytes === undefined) this.#roomBytes = Number.POSITIVE_INFINITY;
    else {
      const { inFlightBytes, unsentBytes, segmentBytes } = sample;
      const segments = Math.floor((windowBytes - inFlightBytes - unsentBytes) / segmentBytes);
      this.#roomBytes = Math.max(LEAST_WRITE_SEGMENTS, segments) * segmentBytes - HEADER_BYTES;
      if (segments < LEAST_WRITE_SEGMENTS) return;
    }
    for (const ready of this.#waiting.splice(0)) ready();
  }
}
