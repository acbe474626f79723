import { setTimeout as sleep } from "node:timers/promises";

const PAUSE_MS = 250;

/** Waits until `findProblem` finds none. After `limitMs`, throws an error with the last problem. */
export async function poll(limitMs: number, findProblem: () => Promise<string | undefined>): Promise<void> {
  const endsAt = performance.now() + limitMs;
  for (let problem = await findProblem(); problem !== undefined; problem = await findProblem()) {
    if (performance.now() > endsAt) throw new Error(`not within ${limitMs / 1000} s: ${problem}`);
    await sleep(PAUSE_MS);
  }
}
