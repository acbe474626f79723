import { readdirSync, readFileSync, readlinkSync, statSync } from "node:fs";
import { cpus } from "node:os";

/** Measures the CPU time of the benchmark's processes, and of all other processes. */

/** Seconds of user and system time. */
export interface Load {
  /** The CPU time of this run's processes, by pid. Excludes children that have exited. */
  readonly ownByPid: ReadonlyMap<number, number>;
  readonly foreign: number;
  readonly atMs: number;
}

/** Clock ticks per second (USER_HZ). The same on every Linux that Node supports. */
const TICKS = 100;

/** Counts this process and all processes in one of `namespaces` as the benchmark's own. */
export function loadNow(namespaces: ReadonlySet<string>): Load {
  const ownByPid = new Map<number, number>();
  let foreign = 0;
  for (const entry of readdirSync("/proc")) {
    const seconds = /^[0-9]+$/.test(entry) ? secondsOf(entry) : undefined;
    if (seconds === undefined) continue;
    if (Number(entry) === process.pid || namespaces.has(namespaceOf(entry))) ownByPid.set(Number(entry), seconds);
    else if (!isKernelThread(entry)) foreign += seconds;
  }
  return { ownByPid, foreign, atMs: performance.now() };
}

/** Returns the load that other programs caused between two readings, in CPUs. */
export function foreignBetween(before: Load, after: Load): number {
  return Math.max(0, after.foreign - before.foreign) / ((after.atMs - before.atMs) / 1000);
}

/** Returns the CPU seconds that the given processes used between two readings. */
export function secondsBetween(before: Load, after: Load, pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + (after.ownByPid.get(pid) ?? 0) - (before.ownByPid.get(pid) ?? 0), 0);
}

/** Returns the CPU seconds that the processes have used since they started, including their exited children. */
export function processorSeconds(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + (secondsOf(String(pid), true) ?? 0), 0);
}

export function namespaceOf(pid: string | number): string {
  try {
    return readlinkSync(`/proc/${pid}/ns/net`);
  } catch {
    return "";
  }
}

/** Returns the name that /proc uses for a namespace that `ip netns` created. */
export function namespaceNamed(name: string): string {
  return `net:[${statSync(`/run/netns/${name}`).ino}]`;
}

/** Processes in a namespace that run this program. */
export function pidsOf(namespace: string, program: RegExp): number[] {
  return readdirSync("/proc")
    .filter((entry) => /^[0-9]+$/.test(entry) && namespaceOf(entry) === namespace && program.test(commandOf(entry)))
    .map(Number);
}

/** Resident memory of processes in MB. Shared pages count for each process. */
export function residentMb(pids: readonly number[]): number {
  const kilobytes = pids.map((pid) => Number(/^VmRSS:\s+(\d+)/m.exec(fileOf(String(pid), "status"))?.[1] ?? 0));
  return kilobytes.reduce((sum, one) => sum + one, 0) / 1024;
}

/** The proportional set size of processes in MB. A shared page is divided among the processes that map it. */
export function proportionalMb(pids: readonly number[]): number {
  const kilobytes = pids.map((pid) => Number(/^Pss:\s+(\d+)/m.exec(fileOf(String(pid), "smaps_rollup"))?.[1] ?? 0));
  return kilobytes.reduce((sum, one) => sum + one, 0) / 1024;
}

const commandOf = (pid: string): string => fileOf(pid, "cmdline").replaceAll("\0", " ");

/** Returns an empty result if the process has exited. */
function fileOf(pid: string, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, "utf8");
  } catch {
    return "";
  }
}

/**
 * Kernel threads have no command line. They process the benchmark's packets, so they do not count as other programs.
 */
const isKernelThread = (pid: string): boolean => commandOf(pid) === "";

function secondsOf(pid: string, withChildren = false): number | undefined {
  try {
    const text = readFileSync(`/proc/${pid}/stat`, "utf8");
    const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
    return fields.slice(11, withChildren ? 15 : 13).reduce((sum, ticks) => sum + Number(ticks), 0) / TICKS;
  } catch {
    return undefined;
  }
}

/** Returns a function that tells how many CPUs of the machine were busy since this call, on average. */
export function watchLoad(): () => number {
  const idleMs = () => cpus().reduce((sum, { times }) => sum + times.idle, 0);
  const startedAt = performance.now();
  const before = idleMs();
  return () => Math.max(0, cpus().length - (idleMs() - before) / (performance.now() - startedAt));
}
