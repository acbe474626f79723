import { OPPORTUNITY_BYTES, type Trace } from "./trace.ts";

/** Decides when each packet leaves the slowest hop of a path. Pure: the caller passes the time, in milliseconds. */

export interface Capacity {
  readonly rateMbit: number;
  /** The size of the queue or token bucket, as the time in which `rateMbit` empties it. */
  readonly queueMs: number;
}

export interface Bottleneck {
  /** Returns when a packet that arrives now leaves, or undefined if it is dropped. */
  admit(bytes: number, now: number, capacity: Capacity): number | undefined;
  /** Restarts a time-varying rate from its beginning. */
  rewind?(now: number): void;
}

const bytesPerMs = ({ rateMbit }: Capacity): number => (rateMbit * 1000) / 8;

/** Even a tiny queue or bucket must let a full-size packet pass. */
const bufferBytes = (capacity: Capacity): number =>
  Math.max(OPPORTUNITY_BYTES, bytesPerMs(capacity) * capacity.queueMs);

/** A tail-drop queue with a constant rate. */
export class Shaper implements Bottleneck {
  #busyUntil = 0;

  admit(bytes: number, now: number, capacity: Capacity): number | undefined {
    const startsAt = Math.max(now, this.#busyUntil);
    if (startsAt - now > capacity.queueMs) return undefined;
    this.#busyUntil = startsAt + bytes / bytesPerMs(capacity);
    return this.#busyUntil;
  }
}

/** A token bucket without a queue: a packet passes at once or is dropped. */
export class Policer implements Bottleneck {
  #tokens = Number.POSITIVE_INFINITY;
  #filledAt = 0;

  admit(bytes: number, now: number, capacity: Capacity): number | undefined {
    this.#tokens = Math.min(bufferBytes(capacity), this.#tokens + (now - this.#filledAt) * bytesPerMs(capacity));
    this.#filledAt = now;
    if (this.#tokens < bytes) return undefined;
    this.#tokens -= bytes;
    return now;
  }
}

/**
 * A tail-drop queue with a fixed size in bytes, drained according to a trace. A delivery opportunity is wasted if no
 * packet is waiting.
 */
export class TraceReplay implements Bottleneck {
  readonly #trace: Trace;
  readonly #periodMs: number;
  #startedAt: number;
  /** The first opportunity that has room, counted across repetitions of the trace. */
  #opportunity = 0;
  #usedBytes = 0;
  #queue: { readonly leavesAt: number; readonly bytes: number }[] = [];
  #queuedBytes = 0;

  constructor(trace: Trace, now: number) {
    this.#trace = trace;
    this.#periodMs = trace.at(-1) ?? 1;
    this.#startedAt = now;
  }

  admit(bytes: number, now: number, capacity: Capacity): number | undefined {
    while (this.#queue[0] !== undefined && this.#queue[0].leavesAt <= now)
      this.#queuedBytes -= this.#queue.shift()?.bytes ?? 0;
    if (this.#queuedBytes + bytes > bufferBytes(capacity)) return undefined;
    while (this.#opportunityAt() < now) {
      this.#opportunity += 1;
      this.#usedBytes = 0;
    }
    this.#usedBytes += bytes;
    while (this.#usedBytes > OPPORTUNITY_BYTES) {
      this.#opportunity += 1;
      this.#usedBytes -= OPPORTUNITY_BYTES;
    }
    const leavesAt = this.#opportunityAt();
    this.#queue.push({ leavesAt, bytes });
    this.#queuedBytes += bytes;
    return leavesAt;
  }

  /** Packets that were already admitted keep their departure times, but no longer occupy the queue. */
  rewind(now: number): void {
    this.#startedAt = now;
    this.#opportunity = 0;
    this.#usedBytes = 0;
    this.#queue = [];
    this.#queuedBytes = 0;
  }

  #opportunityAt(): number {
    const repetitions = Math.floor(this.#opportunity / this.#trace.length);
    return this.#startedAt + repetitions * this.#periodMs + (this.#trace[this.#opportunity % this.#trace.length] ?? 0);
  }
}
