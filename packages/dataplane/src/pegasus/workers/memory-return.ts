import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { libc } from "../../linux/libc.ts";
import { buffers } from "../flows/buffer-pool.ts";

/**
 * Returns a worker's memory to the host after a load. V8 collects garbage only while a program allocates, and the C library
 * keeps what was freed. A collection pauses all flows, so it waits until the worker is quiet and has much to gain.
 */

export interface WorkerSize {
  readonly residentBytes: number;
  readonly flows: number;
}

const CHECK_EVERY_MS = 5000;
/** The worker is quiet if it uses less of a processor than this. */
const QUIET_SHARE = 0.1;
const WORTH_BYTES = 16 * 1024 * 1024;

export function returnMemoryWhenQuiet(flowCount: () => number): void {
  const size = (): WorkerSize => ({ residentBytes: process.memoryUsage.rss(), flows: flowCount() });
  const startBytes = size().residentBytes;
  let last = size();
  let usedBefore = process.cpuUsage();
  setInterval(() => {
    const { user, system } = process.cpuUsage(usedBefore);
    const isQuiet = (user + system) / 1000 < QUIET_SHARE * CHECK_EVERY_MS;
    if (isQuiet && isWorthCollecting(size(), last, startBytes)) {
      returnMemory();
      last = size();
    }
    usedBefore = process.cpuUsage();
  }, CHECK_EVERY_MS).unref();
}

/**
 * Whether the worker has grown, or is large and has lost half of the flows that made it so.
 * @param last its size after the last collection.
 */
export function isWorthCollecting(now: WorkerSize, last: WorkerSize, startBytes: number): boolean {
  const sizeBefore = now.flows < last.flows / 2 ? startBytes : last.residentBytes;
  return now.residentBytes > sizeBefore + WORTH_BYTES;
}

let collect: ((options: object) => void) | undefined;

function returnMemory(): void {
  buffers.clear();
  // The flag gives `gc` to new contexts.
  setFlagsFromString("--expose-gc");
  collect ??= runInNewContext("gc");
  // This flavor also shrinks the young generation.
  collect?.({ type: "major", execution: "sync", flavor: "last-resort" });
  libc().malloc_trim(0);
}
