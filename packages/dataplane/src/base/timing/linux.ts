/**
 * The times of `linux` and `control`.
 *
 * A program's limit is shorter than the control client's wait for an answer.
 */

export const HANGS_TIMING = {
  checkEveryMs: 1000,
  /** One turn of an event loop does not take this much CPU time. */
  endlessLoopCpuMs: 20_000,
};

export const KEEPER_TIMING = {
  endLimitMs: 2_000,
};

export const MEMORY_RETURN_TIMING = {
  checkEveryMs: 5000,
};

export const RUNNER_TIMING = {
  /**
   * The time limit for a program that keeps working but never finishes. On a busy host the first ruleset takes minutes,
   * because the kernel loads modules for it.
   */
  defaultLimitMs: 5 * 60_000,
};

export const CONTROL_CLIENT_TIMING = {
  connectLimitMs: 5_000,
  /** Longer than the five minutes that the data plane allows each program that it runs. */
  answerLimitMs: 6 * 60_000,
};
