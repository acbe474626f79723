import type { Clock } from "../flows/clock.ts";

const WRITE_DELAY_MS = 2;

/** Node's clock and timers. They do not keep the process running. */
export const systemClock: Clock = {
  nowMs: () => performance.now(),
  defer: (task, until) => {
    if (until === "delayed") setTimeout(task, WRITE_DELAY_MS);
    else setImmediate(until === "turn" ? task : () => setImmediate(task));
  },
  after: (ms, task) => {
    const timer = setTimeout(task, ms).unref();
    return () => clearTimeout(timer);
  },
};
