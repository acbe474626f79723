import * as TIMERS from "../flows/timers.ts";

/**
 * Predicts an application's next TCP keepalive, so that the other gateway checks its own endpoint shortly before that
 * keepalive instead of every few seconds. The gateway sees keepalives only as an increase of the socket's segment count
 * between two samples. So every time is a range, which narrows with each keepalive. Pure.
 */

/** The earliest and the latest value, in milliseconds. */
interface Range {
  readonly min: number;
  readonly max: number;
}

/** Linux may fire a timer late by up to an eighth of its duration. */
const TIMER_SLACK = 1 / 8;

export class KeepaliveSchedule {
  /** When the application's keepalive timer last started: with traffic, or with a keepalive. */
  #startedAt: Range;
  /** The time from that start to the next keepalive. */
  #idleMs: Range;
  #requestedAt = Number.NEGATIVE_INFINITY;

  /** Begins with the first keepalives that were seen. `startedAt` is the time of the traffic before them. */
  constructor(startedAt: Range, count: number, seenAt: Range) {
    this.#startedAt = startedAt;
    this.#idleMs = { min: 0, max: Number.POSITIVE_INFINITY };
    this.noteKeepalives(count, seenAt);
  }

  /** Notes that the application's timer has started anew. */
  restart(startedAt: Range): void {
    this.#startedAt = startedAt;
  }

  /** Notes that this many keepalives have arrived between two samples. */
  noteKeepalives(count: number, seenAt: Range): void {
    const started = this.#startedAt;
    const known = this.#idleMs;
    const min = Math.max(seenAt.min - started.max, (seenAt.max - started.max) / (count + 1));
    const max = (seenAt.max - started.min) / count;
    const isConsistent = min <= known.max && max >= known.min;
    this.#idleMs = isConsistent ? { min: Math.max(min, known.min), max: Math.min(max, known.max) } : { min, max };
    const earliest = Math.max(seenAt.min, started.min + count * this.#idleMs.min);
    this.#startedAt = { min: Math.min(earliest, seenAt.max), max: seenAt.max };
  }

  /** Whether the next keepalive may arrive within a round. The caller then samples the socket in each round. */
  isNear(now: number): boolean {
    return now + TIMERS.endpointRoundMs >= this.#dueAt.min;
  }

  /** Whether the next keepalive is so late that the application has probably stopped sending keepalives. */
  hasLapsed(now: number): boolean {
    return now > this.#dueAt.max + this.#idleMs.max * TIMER_SLACK + TIMERS.checkLeadMs;
  }

  /**
   * Returns true if the other gateway must check its endpoint now. Whenever the keepalive arrives, one check has then
   * just had the time to finish.
   */
  takeRequest(now: number): boolean {
    const { min, max } = this.#dueAt;
    const isCovered = this.#requestedAt + TIMERS.checkValidMs >= max;
    if (now + TIMERS.checkLeadMs < min || isCovered || now - this.#requestedAt < TIMERS.endpointProbeMs) return false;
    this.#requestedAt = now;
    return true;
  }

  get #dueAt(): Range {
    return { min: this.#startedAt.min + this.#idleMs.min, max: this.#startedAt.max + this.#idleMs.max };
  }
}
