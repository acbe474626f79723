import type { Clock } from "@arctic/core/host";

/** The longest delay of the runtimes' timers. A longer one would fire at once. */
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

/** How often a wait for the node's state looks at that state. */
export const POLL_MS = 20;

export function sleep(delayMs: number): Promise<void> {
  return new Promise((resolve) => clock.after(delayMs, resolve));
}
