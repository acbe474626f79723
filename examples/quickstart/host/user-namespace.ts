/**
 * Lets the quickstart build its network without privileges, as the root of a user namespace: see user_namespaces(7).
 * The quickstart itself stays in the host's network namespace, where its lock and the dashboard's port are.
 */
import { spawnSync } from "node:child_process";
import { readdirSync, readlinkSync } from "node:fs";
import { basename, resolve } from "node:path";

const MARKER = "ARCTIC_QUICKSTART_UNSHARED";

/** The folders of /run that stay visible, since the run directory or the checkout may be in them. */
const SHARED_FOLDERS = ["user", "media"];

/**
 * `ip netns` and wireguard-go write to /run, so mount a private /run. The working directory still refers
 * to the host's /run.
 */
const MOUNT_PRIVATE_RUN = `cd /run
mount -n -t tmpfs -o mode=755 tmpfs /run
for folder in ${SHARED_FOLDERS.join(" ")}; do
  [ -d "$folder" ] || continue
  mkdir "/run/$folder"
  mount -n --no-canonicalize --rbind "$folder" "/run/$folder"
done
cd "$OLDPWD"
exec "$@"`;

const UNSHARE_ARGUMENTS = ["--map-root-user", "--mount", "sh", "-ec", MOUNT_PRIVATE_RUN, "sh"];

/** Returns the id of the user namespace that `restartInUserNamespace` created, or undefined outside of it. */
export function ownUserNamespace(): string | undefined {
  return process.env[MARKER] === String(process.pid) ? userNamespaceOf(process.pid) : undefined;
}

/** Returns true if this process may create a user namespace, and network namespaces inside it. */
export function canUseUserNamespace(): boolean {
  const probe = [...UNSHARE_ARGUMENTS, "unshare", "--net", "test", "-r", import.meta.filename];
  return process.execve !== undefined && spawnSync("unshare", probe).status === 0;
}

/** Replaces this process with the same command in a new user namespace. The pid stays the same. */
export function restartInUserNamespace(runDirectory: string): void {
  const command = [process.execPath, ...process.execArgv, ...process.argv.slice(1), "--run-dir", runDirectory];
  const environment = { ...process.env, [MARKER]: String(process.pid) };
  process.execve?.("/usr/bin/env", ["env", "unshare", ...UNSHARE_ARGUMENTS, ...command], environment);
}

/** Returns `directory`, or a substitute in /tmp if the private /run would hide it from the user. */
export function visibleDirectory(directory: string): string {
  const [, top, folder = ""] = resolve(directory).split("/");
  const isHidden = top === "run" && !SHARED_FOLDERS.includes(folder);
  return isHidden ? `/tmp/${basename(directory)}-${process.getuid?.()}` : directory;
}

/** Returns the command line with which a shell outside the user namespace runs `argv` in a network namespace. */
export function fromOutside(namespace: string, argv: readonly string[]): string[] {
  const network = `--net=/proc/${process.pid}/root/run/netns/${namespace}`;
  return ["nsenter", `--target=${process.pid}`, "--user", "--preserve-credentials", network, ...argv];
}

/** Returns the id of a process's user namespace, or undefined if the process has ended or may not be inspected. */
export function userNamespaceOf(pid: number): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/ns/user`);
  } catch {
    return undefined;
  }
}

/** Lists the processes in a user namespace. */
export function pidsInUserNamespace(id: string): number[] {
  const pids = readdirSync("/proc").map(Number).filter(Number.isInteger);
  return pids.filter((pid) => userNamespaceOf(pid) === id);
}
