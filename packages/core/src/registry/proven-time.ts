/** A time that follows a clock only as far as the running time of the host proves it. Stored, so that it lasts across restarts. */
import * as LIMITS from "../base/limits.ts";
import type { Millis } from "../base/time.ts";

export interface ProvenTime {
  /** Advances with the running time. */
  readonly at: Millis;
  /** A clock that differs from `at`: what it shows, and for how long it has kept pace with the running time or has run ahead of it. */
  readonly candidate?: { readonly at: Millis; readonly ranMs: number };
}

/**
 * The proven time after `elapsedMs` of running. It takes the value of a differing clock after `patienceMs` of running, without the
 * leaps that the clock has made meanwhile. A clock that falls back begins again.
 */
export function follow(time: ProvenTime, clock: Millis, elapsedMs: number, patienceMs: number): ProvenTime {
  const at = time.at + elapsedMs;
  if (Math.abs(clock - at) <= LIMITS.clockAgreesMs) return { at };
  const before = time.candidate;
  if (before === undefined || clock < before.at + elapsedMs - LIMITS.clockAgreesMs)
    return { at, candidate: { at: clock, ranMs: 0 } };
  const candidate = { at: before.at + elapsedMs, ranMs: before.ranMs + elapsedMs };
  return candidate.ranMs < patienceMs ? { at, candidate } : { at: candidate.at };
}
