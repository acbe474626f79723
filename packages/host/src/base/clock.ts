import type { Clock } from "@arctic/core/host";

/** The longest delay that the runtimes' timers support. A timer with a longer delay fires immediately. */
const MAX_DELAY_MS = 2 ** 31 - 1;

/** The runtime's clocks and timers. */
export const clock: Clock = {
  now: () => Date.now(),
  elapsedMs: () => performance.now(),
  after(delayMs, callback) {
    const timer = setTimeout(callback, Math.min(Math.max(delayMs, 0), MAX_DELAY_MS));
    return () => clearTimeout(timer);
  },
};

/** The polling interval when waiting for a change in the node's state. */
export const POLL_MS = 20;

export function sleep(delayMs: number): Promise<void> {
  return new Promise((resolve) => clock.after(delayMs, resolve));
}
