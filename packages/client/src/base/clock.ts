/** The longest delay that Node's timers support. A timer with a longer delay fires immediately. */
const MAX_DELAY_MS = 2 ** 31 - 1;

/** The client's time and timers. */
export const systemClock = {
  /** Milliseconds since the Unix epoch. */
  now: (): number => Date.now(),
  /** Calls back once after the delay. Returns a function that cancels the timer. Does not keep the process alive. */
  after(delayMs: number, callback: () => void): () => void {
    const timer = setTimeout(callback, Math.min(Math.max(delayMs, 0), MAX_DELAY_MS));
    timer.unref();
    return () => clearTimeout(timer);
  },
};
