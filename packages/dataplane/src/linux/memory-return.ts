import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { libc } from "./libc.ts";

/**
 * Returns a process's memory to the host after a load. V8 collects garbage only while a program allocates, and the C library
 * keeps what was freed. A collection pauses all work, so it waits until the process is quiet and has much to gain.
 */

export interface ProcessSize {
  readonly residentBytes: number;
  readonly flows: number;
}

const CHECK_EVERY_MS = 5000;
/** The process is quiet if it uses less of a processor than this. */
const QUIET_SHARE = 0.1;
/** A collection also discards optimised code, so the next load starts slowly. Shorter pauses belong to a load. */
const QUIET_CHECKS = 4;
const MOST_QUIET_CHECKS = 64;
const WORTH_BYTES = 16 * 1024 * 1024;

/** @param release lets go of the memory that the program keeps for reuse. */
export function returnMemoryWhenQuiet(flowCount = (): number => 0, release = (): void => {}): void {
  const size = (): ProcessSize => ({ residentBytes: process.memoryUsage.rss(), flows: flowCount() });
  const startBytes = size().residentBytes;
  // The first collection takes what the start has left.
  let last = { residentBytes: 0, flows: 0 };
  const quiet = new QuietTime();
  let usedBefore = process.cpuUsage();
  setInterval(() => {
    const { user, system } = process.cpuUsage(usedBefore);
    quiet.note((user + system) / 1000 < QUIET_SHARE * CHECK_EVERY_MS);
    if (quiet.isLongEnough && isWorthCollecting(size(), last, startBytes)) {
      release();
      returnMemory();
      last = size();
      quiet.noteCollection();
    }
    usedBefore = process.cpuUsage();
  }, CHECK_EVERY_MS).unref();
}

/** What a quiet process takes again after a collection, it needs. So the pauses between collections grow until the next load. */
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

/**
 * Whether the process has grown, or is large and has lost half of the flows that made it so.
 * @param last its size after the last collection.
 */
export function isWorthCollecting(now: ProcessSize, last: ProcessSize, startBytes: number): boolean {
  const sizeBefore = now.flows < last.flows / 2 ? startBytes : last.residentBytes;
  return now.residentBytes > sizeBefore + WORTH_BYTES;
}

let collect: ((options: object) => void) | undefined;

function returnMemory(): void {
  // The flag gives `gc` to new contexts.
  setFlagsFromString("--expose-gc");
  collect ??= runInNewContext("gc");
  // This flavor also shrinks the young generation.
  collect?.({ type: "major", execution: "sync", flavor: "last-resort" });
  libc().malloc_trim(0);
}
