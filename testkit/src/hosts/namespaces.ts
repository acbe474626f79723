/** Creates network namespaces whose settings do not depend on the machine's, and finds their processes. */
import { execFile } from "node:child_process";
import { statSync } from "node:fs";
import { promisify } from "node:util";
import { SET_LINUX_DEFAULTS } from "../../../examples/quickstart/host/linux-defaults.ts";

export { LINUX_DEFAULTS, SET_LINUX_DEFAULTS } from "../../../examples/quickstart/host/linux-defaults.ts";

const run = promisify(execFile);

/** Like `ip netns add`, but the namespace has Linux's default settings. */
export async function addNamespace(name: string): Promise<void> {
  await run("ip", ["netns", "add", name]);
  await run("ip", ["netns", "exec", name, ...SET_LINUX_DEFAULTS]);
}

/**
 * The other processes with a thread in the namespace. `ip netns pids` looks only at main threads, so it misses a data
 * plane that is working in its inner namespace.
 */
export async function processesIn(name: string): Promise<number[]> {
  const inode = statSync(`/run/netns/${name}`, { throwIfNoEntry: false })?.ino;
  if (inode === undefined) return [];
  const { stdout } = await run("ps", ["-eLo", "netns=,pid="]);
  const pids = stdout.matchAll(new RegExp(`^ *${inode} +(\\d+)$`, "gm")).map(([, pid]) => Number(pid));
  return [...new Set(pids)].filter((pid) => pid !== process.pid);
}
