import type { RunResult } from "../checkers.ts";
import { noFaults } from "../faults.ts";
import { type History, historyOf } from "./history.ts";
import { play } from "./play.ts";

export const MEMBERSHIP =
  "operators add, revoke and rotate in any order under partitions and restarts; then all agree on the members";

export function runHistory(seed: number, isHostile: boolean): RunResult {
  const { violations } = play(historyOf(seed, isHostile));
  return { violations, counts: noFaults(), convergedAfterMs: 0 };
}

/**
 * Runs the history of a seed and returns its log. If the history fails, the log ends with a minimal failing history,
 * both as text and as JSON for `regressions.ts`.
 */
export function traceOf(seed: number, isHostile: boolean): { readonly text: string; readonly isFailed: boolean } {
  const history = historyOf(seed, isHostile);
  const { lines, violations } = play(history);
  if (violations.length === 0) return { text: lines.join("\n"), isFailed: false };
  const shrunk = shrink(history);
  const least = play(shrunk);
  const description = [...lines, ...violations, "", "minimal failing history:", ...least.lines, ...least.violations];
  return { text: [...description, JSON.stringify(shrunk)].join("\n"), isFailed: true };
}

/** Removes steps and shortens pauses while the history still fails. */
export function shrink(history: History): History {
  let least = history;
  const tryOut = (steps: History["steps"]): boolean => {
    const smaller = { ...least, steps };
    if (play(smaller).violations.length === 0) return false;
    least = smaller;
    return true;
  };
  for (let size = least.steps.length >> 1; size >= 1; size >>= 1)
    for (let from = 0; from < least.steps.length;) if (!tryOut(least.steps.toSpliced(from, size))) from += size;
  for (const index of least.steps.keys())
    tryOut(least.steps.map((step, at) => (at === index ? { ...step, pauseMs: 1 } : step)));
  return least;
}
