import type { Clock } from "@arctic/core/host";

/** The longest delay that the runtimes' timers support. A timer with a longer delay fires immediately. */
const MAX_DELAY_MS = 2 ** 31 - 1;

const { setImmediate } = globalThis as { setImmediate?: (callback: () => void) => unknown };

interface HostClock extends Clock {
  /** Runs the callback in a later turn of the event loop. Unlike a timer, it is not delayed in a background tab. */
  afterTurn(callback: () => void): void;
}

/** The runtime's clocks and timers. */
export const clock: HostClock = {
  now: () => Date.now(),
  elapsedMs: () => performance.now(),
  after(delayMs, callback) {
    const timer = setTimeout(callback, Math.min(Math.max(delayMs, 0), MAX_DELAY_MS));
    return () => clearTimeout(timer);
  },
  afterTurn(callback) {
    if (setImmediate !== undefined) return void setImmediate(callback);
    const { port1, port2 } = new MessageChannel();
    port1.addEventListener("message", () => {
      port1.close();
      callback();
    });
    port1.start();
    port2.postMessage(0);
  },
};

/** The polling interval when waiting for a change in the node's state. */
export const POLL_MS = 20;

export function sleep(delayMs: number): Promise<void> {
  return new Promise((resolve) => clock.after(delayMs, resolve));
}

/** Resolves to the promise's value, or to `undefined` if that takes longer than `withinMs`. */
export function within<T>(withinMs: number, promise: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const cancel = clock.after(withinMs, () => resolve(undefined));
    void promise.then(resolve, reject).finally(cancel);
  });
}
