/**
 * When a deferred write runs: after all socket events of this turn of the event loop (so that their data leaves
 * together), after those of the next turn, or a few milliseconds later.
 */
export type Deferral = "turn" | "next_turn" | "delayed";

/** The clock and timers that are injected into the code of this folder. */
export interface Clock {
  /** A monotonic time. */
  readonly nowMs: () => number;
  readonly defer: (task: () => void, until: Deferral) => void;
  /** Returns a function that cancels the task. */
  readonly after: (ms: number, task: () => void) => () => void;
}
