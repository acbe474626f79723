/** Waits until a device and the members that it is connected to have exchanged their records. */
import { clock, POLL_MS, sleep } from "../base/clock.ts";
import type { Engine } from "./engine.ts";

const REPEAT_MS = 1_000;

/** Resolves to true once the connected members hold the same records as this node, or to false after `withinMs`. */
export async function synced(engine: Engine, withinMs: number): Promise<boolean> {
  const until = clock.elapsedMs() + withinMs;
  let waitMs = POLL_MS;
  // Compare twice, because the first answers may predate this call.
  for (let times = 0; times < 2; ) {
    const isSame = await isSameAsOthers(engine, until);
    if (isSame === undefined) return false;
    times = isSame ? times + 1 : 0;
    if (!isSame) await sleep(waitMs);
    waitMs = Math.min(2 * waitMs, REPEAT_MS);
  }
  // Wait for the store, because the application sees received records only once they are on disk.
  await engine.saved();
  await sleep(POLL_MS);
  return true;
}

/**
 * Compares hashes with the connected members, repeating the request every second. Resolves to `undefined` if they
 * have not all answered by `until`.
 */
async function isSameAsOthers(engine: Engine, until: number): Promise<boolean | undefined> {
  const before = new Map(engine.node.peers.hashes());
  for (let polls = 0; clock.elapsedMs() < until; polls += 1) {
    if (polls % (REPEAT_MS / POLL_MS) === 0) engine.feed({ type: "sync" });
    await sleep(POLL_MS);
    const { cluster, peers, registry } = engine.node;
    if (cluster.standing !== "member") engine.checkRunning();
    const answers = [...peers.hashes()];
    if (answers.length > 0 && answers.every(([peer, hashes]) => hashes !== before.get(peer)))
      return answers.every(([, { others }]) => others === registry.hashes.others);
  }
  return undefined;
}
