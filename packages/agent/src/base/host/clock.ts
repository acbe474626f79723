import { performance } from "node:perf_hooks";
import type { Millis } from "@arctic/core";

/** The agent's source of time and timers. Tests substitute a fake clock. */
export interface Clock {
  /** Milliseconds since the Unix epoch. Jumps when the host's clock is set. */
  now(): Millis;
  /** Monotonic milliseconds since an arbitrary instant. Use it for durations and timeouts. */
  elapsedMs(): number;
  /** Calls back once after the delay. Returns a function that cancels it. Does not keep the process alive. */
  after(delayMs: number, callback: () => void): () => void;
  /** Calls back repeatedly. Returns a function that cancels it. Does not keep the process alive. */
  every(intervalMs: number, callback: () => void): () => void;
}

/** The longest delay that Node's timers support. A timer with a longer delay fires at once. */
const MAX_DELAY_MS = 2 ** 31 - 1;

/** Unlike the timers of a clock, this keeps the process alive. It is for commands that run without an agent. */
export function pause(delayMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, delayMs));
}

export const systemClock: Clock = {
  now: () => Date.now(),
  elapsedMs: () => performance.now(),
  after(delayMs, callback) {
    const timer = setTimeout(callback, Math.min(Math.max(delayMs, 0), MAX_DELAY_MS));
    timer.unref();
    return () => clearTimeout(timer);
  },
  every(intervalMs, callback) {
    const timer = setInterval(callback, Math.min(intervalMs, MAX_DELAY_MS));
    timer.unref();
    return () => clearInterval(timer);
  },
};
