/** A time that follows a clock only as far as the running time of the host proves it. Stored, so that it lasts across restarts. */
import * as LIMITS from "../base/limits.ts";
import type { Millis } from "../base/time.ts";

export interface ProvenTime {
  /** Advances with the running time. */
  readonly at: Millis;
  /**
   * A clock that differs from `at`: its time, and for how long it has kept pace with the running time or has run ahead
   * of it.
   */
  readonly candidate?: { readonly at: Millis; readonly ranMs: number };
}

/**
 * Returns the proven time after `elapsedMs` of running. Adopts the value of a differing clock after `patienceMs` of
 * running, without the jumps that the clock has made in the meantime. If the clock goes back, the wait starts again.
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
