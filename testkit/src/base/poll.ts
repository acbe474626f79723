import { setTimeout as sleep } from "node:timers/promises";

const FIRST_PAUSE_MS = 250;
const LONGEST_PAUSE_MS = 2_000;
const PAUSED_SHARE = 1 / 16;

/** Waits until `findProblem` finds none. After `limitMs`, throws an error with the last problem. */
export async function poll(limitMs: number, findProblem: () => Promise<string | undefined>): Promise<void> {
  const startedAt = performance.now();
  for (let problem = await findProblem(); problem !== undefined; problem = await findProblem()) {
    const waitedMs = performance.now() - startedAt;
    if (waitedMs > limitMs) throw new Error(`not within ${limitMs / 1000} s: ${problem}`);
    await pauseAfter(waitedMs, FIRST_PAUSE_MS);
  }
}

/** Pauses between two checks. The pauses grow with the wait, so that a long wait leaves the CPU to other tests. */
export function pauseAfter(waitedMs: number, leastMs: number): Promise<void> {
  return sleep(Math.min(LONGEST_PAUSE_MS, Math.max(leastMs, waitedMs * PAUSED_SHARE)));
}
