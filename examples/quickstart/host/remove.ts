import { closeSync, existsSync, openSync, readFileSync, rmdirSync, rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { finish, run } from "./command.ts";
import type { InventoryState, ProcessEntry } from "./inventory.ts";
import { pidsInUserNamespace, userNamespaceOf } from "./user-namespace.ts";

/**
 * Removes everything that an inventory lists: processes, namespaces, directories, and the run directory. Skips what is
 * already gone, so that it can be repeated after an interruption.
 */
export async function removeAll(state: InventoryState, runDirectory: string): Promise<void> {
  await emptyUserNamespace(state);
  await killAll(async () => [
    ...state.processes.filter(isAlive).map(({ pid }) => pid),
    ...(await pidsWithin(state.namespaces)),
  ]);
  for (const name of state.namespaces) if (exists(name)) await run(["ip", "netns", "del", name]);
  // The directories of a run in a user namespace vanish with its private /run.
  if (state.user_namespace === undefined) for (const path of state.directories) removeEmpty(path);
  // Remove the inventory last, since it lists what is still to be removed.
  rmSync(runDirectory, { recursive: true, force: true });
}

/**
 * The start time of a process in clock ticks since boot (field 22 of /proc/PID/stat). Undefined if it has ended, even
 * if it is still a zombie.
 */
export function startTicksOf(pid: number): string | undefined {
  try {
    const text = readFileSync(`/proc/${pid}/stat`, "utf8");
    const [state, ...fields] = text.slice(text.lastIndexOf(")") + 2).split(" ");
    return state === "Z" || state === "X" ? undefined : fields[18];
  } catch {
    return undefined;
  }
}

/**
 * Kills the processes in the user namespace of an earlier run, whose network namespaces have no names outside it. The
 * kernel reuses namespace ids, so a process from the inventory must still be in the namespace. An open file keeps the
 * id from being reused in the meantime.
 */
async function emptyUserNamespace({ user_namespace: id, processes }: InventoryState): Promise<void> {
  if (id === undefined || id === userNamespaceOf(process.pid)) return;
  const member = processes.find((entry) => isAlive(entry) && userNamespaceOf(entry.pid) === id);
  if (member === undefined) return;
  const descriptor = openSync(`/proc/${member.pid}/ns/user`, "r");
  try {
    await killAll(async () => pidsInUserNamespace(id).filter((pid) => startTicksOf(pid) !== undefined));
  } finally {
    closeSync(descriptor);
  }
}

function isAlive({ pid, start_ticks }: ProcessEntry): boolean {
  return startTicksOf(pid) === start_ticks;
}

/**
 * Kills processes until none are left. Lists them again after each round, since a supervisor may have
 * started a new process.
 */
async function killAll(living: () => Promise<number[]>): Promise<void> {
  const deadlineAt = Date.now() + 10_000;
  for (let pids = await living(); pids.length > 0; pids = await living()) {
    if (Date.now() > deadlineAt)
      throw new Error(`these processes did not end within 10 s of SIGKILL: ${pids.join(" ")}`);
    for (const pid of pids) kill(pid);
    await sleep(50);
  }
}

function kill(pid: number): void {
  try {
    process.kill(pid, "SIGKILL");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}

async function pidsWithin(namespaces: readonly string[]): Promise<number[]> {
  const pids: number[] = [];
  for (const name of namespaces.filter(exists)) {
    const { stdout } = await finish(["ip", "netns", "pids", name]);
    const lines = stdout.split("\n").filter((line) => line !== "");
    pids.push(...lines.map(Number).filter((pid) => startTicksOf(pid) !== undefined));
  }
  return pids;
}

function exists(namespace: string): boolean {
  return existsSync(`/run/netns/${namespace}`);
}

function removeEmpty(path: string): void {
  try {
    rmdirSync(path);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== "ENOENT" && code !== "ENOTEMPTY") throw error;
  }
}
