import { readFileSync } from "node:fs";
import { HANGS_TIMING } from "../timing/linux.ts";

/** Finds child processes that hang, so that their owners can replace them. */

/**
 * The watch counts checks instead of seconds, so that a pause of the whole host or of this process is not blamed on the
 * child.
 */
const SILENT_CHECKS = 10;

/** The reason to report for a child that was killed because it hung. */
export const HUNG = `it did not respond for ${(SILENT_CHECKS * HANGS_TIMING.checkEveryMs) / 1000} s`;

/**
 * Calls `onHang` once, after ten seconds without a sign of life.
 * @param showsLife returns whether there was a sign of life since its last call.
 * @returns a function that ends the watch.
 */
export function watchForHang(showsLife: () => boolean, onHang: () => void): () => void {
  let silentChecks = 0;
  const timer = setInterval(() => {
    silentChecks = showsLife() ? 0 : silentChecks + 1;
    if (silentChecks < SILENT_CHECKS) return;
    clearInterval(timer);
    onHang();
  }, HANGS_TIMING.checkEveryMs).unref();
  return () => clearInterval(timer);
}

/**
 * Returns a liveness check for a program that has work to finish. The program is alive while it computes, or waits for
 * the CPU, a disk or a kernel module. It may therefore take any amount of time on a slow host.
 */
export function makesProgress(pid: number | undefined): () => boolean {
  let ticksBefore: number | undefined;
  return () => {
    const { state, ticks } = schedulingOf(pid);
    const hasComputed = ticks !== ticksBefore;
    ticksBefore = ticks;
    return hasComputed || state === "R" || state === "D";
  };
}

/** The unit of the times in /proc. */
const TICK_MS = 10;

/**
 * Returns a liveness check for a process that sends messages from its event loop. A silent process counts as alive
 * while it makes progress, until it has used so much CPU time that it must be in an endless loop. A busy host may
 * therefore delay it indefinitely.
 * @param wasHeard returns whether a message has arrived since its last call.
 */
export function runsEventLoop(
  pid: number | undefined,
  wasHeard: () => boolean,
  mostCpuMs = HANGS_TIMING.endlessLoopCpuMs,
): () => boolean {
  let silence: { readonly ticks: number; readonly isWorking: () => boolean } | undefined;
  return () => {
    if (wasHeard()) {
      silence = undefined;
      return true;
    }
    const { ticks } = schedulingOf(pid);
    if (ticks === undefined) return false;
    silence ??= { ticks, isWorking: makesProgress(pid) };
    return silence.isWorking() && (ticks - silence.ticks) * TICK_MS < mostCpuMs;
  };
}

/** Whether a signal or a debugger has stopped the process. */
export const isStopped = (pid: number | undefined): boolean => schedulingOf(pid).state?.toUpperCase() === "T";

/**
 * Reads the process's state, and the CPU time of the process and its exited children (proc_pid_stat(5)). Empty if the
 * process has exited.
 */
function schedulingOf(pid: number | undefined): { readonly state?: string | undefined; readonly ticks?: number } {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return { state: fields[0], ticks: fields.slice(11, 15).reduce((sum, field) => sum + Number(field), 0) };
  } catch {
    return {};
  }
}
