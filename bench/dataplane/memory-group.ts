import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "@arctic/testkit/agents/agents.ts";

/** A control group (version 1 or 2) with a memory limit. See cgroups(7). */
export interface MemoryGroup {
  /** A process joins by writing its id to this file. The path also works in another mount namespace. */
  readonly processesFile: string;
  /** The peak memory use of the group's processes, their sockets and their kernel objects. */
  peakMb(): number;
  /** Waits until the group's processes have exited. A killed process stays in it while it frees its memory. */
  remove(): Promise<void>;
}

const ROOT = "/sys/fs/cgroup";
const MB = 2 ** 20;

export function makeMemoryGroup(name: string, limitMb: number): MemoryGroup {
  const [, own] = /^\d+:memory:(.*)$/m.exec(readFileSync("/proc/self/cgroup", "utf8")) ?? [];
  const folder = own === undefined ? join(ROOT, name) : join(ROOT, "memory", own, name);
  // Version 1 accounts for socket memory separately, and only if that memory has a limit.
  const [limits, peaks] =
    own === undefined
      ? [["memory.max"], ["memory.peak"]]
      : [
          ["memory.limit_in_bytes", "memory.kmem.tcp.limit_in_bytes"],
          ["memory.max_usage_in_bytes", "memory.kmem.tcp.max_usage_in_bytes"],
        ];
  mkdirSync(folder);
  for (const file of limits) writeFileSync(join(folder, file), String(limitMb * MB));
  if (existsSync(join(folder, "memory.swap.max"))) writeFileSync(join(folder, "memory.swap.max"), "0");
  return {
    processesFile: `/proc/${process.pid}/root${folder}/cgroup.procs`,
    peakMb: () => peaks.reduce((sum, file) => sum + Number(readFileSync(join(folder, file), "utf8")) / MB, 0),
    remove: async () => {
      const threadsFile = join(folder, own === undefined ? "cgroup.threads" : "tasks");
      await until(`${folder} is empty`, () => readFileSync(threadsFile, "utf8") === "");
      rmdirSync(folder);
    },
  };
}
