import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { MEMORY_RETURN_TIMING } from "../timing/linux.ts";
import { libc } from "./libc.ts";

/**
 * Returns a process's memory to the host after a period of load. V8 collects garbage only while a program allocates,
 * and the C library keeps freed memory. A collection pauses all work, so it runs only when the process is quiet and has
 * much memory to free.
 */

export interface ProcessSize {
  readonly residentBytes: number;
  readonly flows: number;
}

/** The process is quiet if it uses less than this fraction of a CPU. */
const QUIET_SHARE = 0.1;
/** The number of quiet checks before a collection. Shorter pauses count as part of the load. */
const QUIET_CHECKS = 4;
const MOST_QUIET_CHECKS = 64;
const WORTH_BYTES = 16 * 1024 * 1024;
/**
 * A collection also discards optimised code, and the next load then starts at half the speed. A worker
 * therefore keeps this much memory for this long after a load.
 */
const WARM = { bytes: 64 * 1024 * 1024, ms: 600_000 } as const;

/**
 * @param flowCount given only by a worker.
 * @param release frees the memory that the program keeps for reuse.
 */
export function returnMemoryWhenQuiet(flowCount?: () => number, release = (): void => {}): void {
  const size = (): ProcessSize => ({ residentBytes: process.memoryUsage.rss(), flows: flowCount?.() ?? 0 });
  const startBytes = size().residentBytes;
  // Start from zero, so that the first collection frees the garbage left by startup.
  let last = { residentBytes: 0, flows: 0 };
  const quiet = new QuietTime();
  let loadedAt = Number.NEGATIVE_INFINITY;
  let usedBefore = process.cpuUsage();
  setInterval(() => {
    const { user, system } = process.cpuUsage(usedBefore);
    const isQuiet = (user + system) / 1000 < QUIET_SHARE * MEMORY_RETURN_TIMING.checkEveryMs;
    quiet.note(isQuiet);
    if (!isQuiet && flowCount !== undefined) loadedAt = performance.now();
    const isWarm = staysWarm(size().residentBytes - startBytes, performance.now() - loadedAt);
    if (quiet.isLongEnough && !isWarm && isWorthCollecting(size(), last, startBytes)) {
      release();
      returnMemory();
      last = size();
      quiet.noteCollection();
    }
    usedBefore = process.cpuUsage();
  }, MEMORY_RETURN_TIMING.checkEveryMs).unref();
}

/**
 * Lengthens the pause between collections until the next load. If a quiet process allocates memory again after a
 * collection, it needs that memory.
 */
export class QuietTime {
  #checksLeft = 0;
  #nextPause = QUIET_CHECKS;

  get isLongEnough(): boolean {
    return this.#checksLeft <= 0;
  }

  note(isQuiet: boolean): void {
    if (isQuiet) this.#checksLeft -= 1;
    else this.#checksLeft = this.#nextPause = QUIET_CHECKS;
  }

  noteCollection(): void {
    this.#checksLeft = this.#nextPause;
    this.#nextPause = Math.min(MOST_QUIET_CHECKS, 4 * this.#nextPause);
  }
}

/** Whether a process that has grown by this much since its start keeps its memory, this long after a load. */
export const staysWarm = (grownBytes: number, pauseMs: number): boolean => grownBytes < WARM.bytes && pauseMs < WARM.ms;

/**
 * Whether the process has grown, or is large and has lost half of the flows that made it large.
 * @param last its size after the last collection.
 */
export function isWorthCollecting(now: ProcessSize, last: ProcessSize, startBytes: number): boolean {
  const sizeBefore = now.flows < last.flows / 2 ? startBytes : last.residentBytes;
  return now.residentBytes > sizeBefore + WORTH_BYTES;
}

let collect: ((options: object) => void) | undefined;

function returnMemory(): void {
  // The flag exposes `gc` in new contexts.
  setFlagsFromString("--expose-gc");
  collect ??= runInNewContext("gc");
  // This flavor also shrinks the young generation.
  collect?.({ type: "major", execution: "sync", flavor: "last-resort" });
  libc().malloc_trim(0);
}
