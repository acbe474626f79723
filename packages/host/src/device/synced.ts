/** Waits until a device and the members that it is connected to have exchanged their records. */
import { clock, POLL_MS, sleep } from "../base/clock.ts";
import type { Engine } from "./engine.ts";

export const SYNCED_WITHIN_MS = 30_000;
/** How often the wait dials missing members again, and starts anti-entropy. */
const REPEAT_MS = 1_000;

/**
 * Resolves to true once this node and each connected member hold what the other side held at the call, or to false
 * after `withinMs`. Rejects with HostError if the node has stopped, or was removed.
 * @param begin begins a check on the engine's present node, and returns whether it has passed
 */
export async function synced(engine: Engine, withinMs: number, begin: () => () => boolean): Promise<boolean> {
  const until = clock.elapsedMs() + withinMs;
  let { node } = engine;
  let hasPassed = begin();
  for (let repeatAt = 0; !hasPassed();) {
    const now = clock.elapsedMs();
    if (!(now < until)) return false;
    engine.feed({ type: now < repeatAt ? "wake" : "sync" });
    if (now >= repeatAt) repeatAt = now + REPEAT_MS;
    await sleep(POLL_MS);
    engine.checkRunning();
    if (engine.node === node) continue;
    // The store has failed, or the node has moved. The new node has other records.
    node = engine.node;
    hasPassed = begin();
  }
  // The application sees received records once they are on disk. The driver may wait for one more write than this call.
  await engine.saved();
  await engine.saved();
  await sleep(POLL_MS);
  return true;
}
