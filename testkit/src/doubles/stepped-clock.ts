/**
 * A clock for tests with real sockets. It advances by one step in each turn of the event loop, at most. So work takes almost
 * no time on this clock, and a busy machine cannot make a lease lapse. `Date` follows it.
 */
import { vi } from "vitest";

const STEP_MS = 5;

type Schedule = (delayMs: number, callback: () => void) => () => void;

export interface SteppedClock {
  now(): number;
  elapsedMs(): number;
  readonly after: Schedule;
  readonly every: Schedule;
  /** Resolves when this much time has passed, and all timers until then have run. */
  pass(durationMs: number): Promise<void>;
  /** Moves only the wall clock. */
  skip(durationMs: number): void;
  stop(): void;
}

/** @param speed how much faster than real time the clock runs on an idle machine */
export function startSteppedClock(speed = 1): SteppedClock {
  const timers = new Set<{ readonly at: number; readonly callback: () => void }>();
  let elapsedMs = 0;
  vi.useFakeTimers({ toFake: ["Date"] });
  const skip = (durationMs: number) => void vi.setSystemTime(Date.now() + durationMs);
  const steps = setInterval(() => {
    elapsedMs += speed * STEP_MS;
    skip(speed * STEP_MS);
    const due = [...timers].filter(({ at }) => at <= elapsedMs).sort((a, b) => a.at - b.at);
    for (const timer of due) if (timers.delete(timer)) timer.callback();
  }, STEP_MS);

  const after: Schedule = (delayMs, callback) => {
    const timer = { at: elapsedMs + delayMs, callback };
    timers.add(timer);
    return () => void timers.delete(timer);
  };
  return {
    now: () => Date.now(),
    elapsedMs: () => elapsedMs,
    after,
    every(intervalMs, callback) {
      const repeat = () => {
        cancel = after(intervalMs, repeat);
        callback();
      };
      let cancel = after(intervalMs, repeat);
      return () => cancel();
    },
    pass: (durationMs) => new Promise((resolve) => after(durationMs, resolve)),
    skip,
    stop() {
      clearInterval(steps);
      vi.useRealTimers();
    },
  };
}
