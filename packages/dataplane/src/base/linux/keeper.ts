import type { StdioOptions } from "node:child_process";
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { KEEPER_TIMING } from "../timing/linux.ts";
import { SYSTEM_PATH, startProcess } from "./runner.ts";

/**
 * A keeper is a process that does nothing but hold a kernel object, so that the object outlives the data plane. The next data
 * plane of the same host finds it by a variable in its environment.
 */
export interface Keeper {
  readonly pid: number;
  /** Identifies the object that the keeper holds. */
  readonly label: string;
}

const VARIABLE = "ARCTIC_KEEPS";

/** Finds the keepers of this network namespace whose label begins with the prefix. */
export function findKeepers(prefix: string): Keeper[] {
  const own = readlinkSync("/proc/self/ns/net");
  return readdirSync("/proc").flatMap((entry) => {
    const label = /^[0-9]+$/.test(entry) ? labelOf(Number(entry), own) : undefined;
    return label?.startsWith(prefix) === true ? [{ pid: Number(entry), label }] : [];
  });
}

export const isKeeping = ({ pid, label }: Keeper): boolean => labelOf(pid, readlinkSync("/proc/self/ns/net")) === label;

/** Starts a keeper in a session of its own. Undefined if the program is missing. */
export function startKeeper(label: string, argv: readonly string[], stdio: StdioOptions): Keeper | undefined {
  const [command = "", ...args] = argv;
  const env = { PATH: SYSTEM_PATH, [VARIABLE]: label };
  const child = startProcess(command, args, { env, stdio, isDetached: true });
  child.on("error", () => {}).unref();
  return child.pid === undefined ? undefined : { pid: child.pid, label };
}

/** Resolves when the keeper has released what it held. */
export async function endKeeper(keeper: Keeper): Promise<void> {
  if (!isKeeping(keeper)) return;
  process.kill(keeper.pid, "SIGKILL");
  const endsAt = performance.now() + KEEPER_TIMING.endLimitMs;
  while (performance.now() < endsAt && namespaceOf(keeper.pid) !== undefined) await sleep(5);
}

function labelOf(pid: number, namespace: string): string | undefined {
  if (namespaceOf(pid) !== namespace) return undefined;
  try {
    // Accept only root's processes, because any user can set the variable.
    if (!/^Uid:\t0\t0\t/m.test(readFileSync(`/proc/${pid}/status`, "latin1"))) return undefined;
    const variables = readFileSync(`/proc/${pid}/environ`, "latin1").split("\0");
    return variables.find((one) => one.startsWith(`${VARIABLE}=`))?.slice(VARIABLE.length + 1);
  } catch {
    return undefined;
  }
}

/** Undefined if the process has ended or belongs to another user. */
function namespaceOf(pid: number): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/ns/net`);
  } catch {
    return undefined;
  }
}
