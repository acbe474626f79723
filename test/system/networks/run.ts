/** Runs the histories of many seeds. Histories with the same set-up share a cluster. */
import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { makeWorlds, type Options, type Worlds } from "./compare.ts";
import { historyOf, setupNumberOf } from "./model/history.ts";

export interface Result {
  readonly seed: number;
  /**
   * Empty if the history found no difference. Otherwise the report begins with the command line that
   * replays the history.
   */
  readonly report: readonly string[];
}

/** @param options `jobs` is the number of clusters that run at once. */
export async function playHistories(
  seeds: readonly number[],
  options: Options & { readonly jobs: number },
  onResult: (result: Result) => void = () => {},
): Promise<Result[]> {
  const groups = [...Map.groupBy(seeds, setupNumberOf).values()];
  const open = new Set<Worlds>();
  const results: Result[] = [];
  let isEnding = false;
  const playGroup = async (waiting: number[]) => {
    const [first = 0] = waiting;
    const worlds = makeWorlds(historyOf(first).setup, options);
    open.add(worlds);
    for (let seed = waiting.shift(); seed !== undefined; seed = waiting.shift()) {
      const found = await worlds.play(historyOf(seed)).catch((error: Error) => [error.message]);
      const result = { seed, report: found.length === 0 ? [] : [replayText(first, seed), ...found] };
      results.push(result);
      onResult(result);
      if (found.length > 0) break;
    }
    await worlds.destroy();
    open.delete(worlds);
    if (waiting.length > 0 && !isEnding) groups.unshift(waiting);
  };
  const work = async () => {
    for (let group = groups.shift(); group !== undefined; group = groups.shift()) await playGroup(group);
  };
  const cleanUp = async () => {
    isEnding = true;
    groups.length = 0;
    await Promise.all([...open].map((worlds) => worlds.destroy()));
  };
  await withCleanup(cleanUp, () => Promise.all(Array.from({ length: options.jobs }, work)));
  return results;
}

function replayText(first: number, seed: number): string {
  const after =
    first === seed ? "" : ` (with those before it on its cluster: --seed ${first} --histories ${seed - first + 1})`;
  return `npm run compare -- --seed ${seed} --histories 1${after}`;
}
