/** Runs one of the resolver's processes without privileges, in a session of its own. It outlives the data plane, and the next data plane adopts it. */
import { createHash } from "node:crypto";
import { accessSync, constants, existsSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { chmod, mkdir, readdir, readFile, rm } from "node:fs/promises";
import type { Socket } from "node:net";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { isDeepStrictEqual } from "node:util";
import { writeAtomically } from "../base/linux/atomic-file.ts";
import { HUNG, isStopped, watchForHang } from "../base/linux/hangs.ts";
import { withoutSysAdmin } from "../base/linux/prerequisites.ts";
import { type Runner, startProcess } from "../base/linux/runner.ts";
import { DAEMON_TIMING } from "../base/timing/resolver.ts";
import { RESOLVER_UID } from "../plan/desired/names.ts";
import { type DaemonSetup, type Programs, RECENT_OPTIONS } from "./configuration.ts";

const RUNTIME_FOLDER = "/run/arctic";
/** The only runtime folder that the AppArmor profile of dnsmasq lets it read. The profile allows no subfolder there. */
const CONFINED_FOLDER = "/run/dnsmasq";
const OUTPUT_CHARS = 300;

/** The option that names each file. The last argument of a process is one of its files, and identifies the process. */
const OPTION_BY_FILE: Readonly<Record<string, string>> = {
  hosts: "--addn-hosts",
  servers: "--servers-file",
  table: "--table",
};

/**
 * The possible beginnings of the paths of the resolver's files, the usual one first. The state folder is closed to other users.
 * They have the number of the network namespace, because several data planes may share /run.
 */
function ownPrefixes(): [usual: string, confined: string] {
  const number = readlinkSync("/proc/thread-self/ns/net").replace(/\D/g, "");
  return [`${RUNTIME_FOLDER}/resolver-${number}/`, `${CONFINED_FOLDER}/arctic-${number}-`];
}

function ownPrefix(): string {
  const [usual, confined] = ownPrefixes();
  if (!existsSync("/etc/apparmor.d/usr.sbin.dnsmasq")) return usual;
  try {
    accessSync(existsSync(CONFINED_FOLDER) ? CONFINED_FOLDER : dirname(CONFINED_FOLDER), constants.W_OK);
    return confined;
  } catch {
    return usual;
  }
}

/** Returns undefined if dnsmasq is not installed. */
export async function findPrograms(runner: Runner): Promise<Programs | undefined> {
  const { code } = await runner.run(["dnsmasq", "--test", "--conf-file=/dev/null", ...RECENT_OPTIONS]);
  if (code === 127) return undefined;
  const ownUser = [`--reuid=${RESOLVER_UID}`, `--regid=${RESOLVER_UID}`, "--clear-groups"];
  // A user namespace may have no other user. The processes then stay root there, without any capability.
  const hasUser = (await runner.run(["setpriv", ...ownUser, "true"])).code === 0;
  const asRoot = ["--securebits=+noroot,+noroot_locked"];
  const limits = ["--no-new-privs", ...withoutSysAdmin()];
  const isSource = import.meta.url.endsWith(".ts");
  const proxyPath = fileURLToPath(new URL(isSource ? "./proxy/main.ts" : "./dns-proxy.js", import.meta.url));
  return {
    dnsmasq: {
      rights: [...(hasUser ? ownUser : asRoot), ...limits],
      argv: ["dnsmasq", ...(code === 0 ? RECENT_OPTIONS : [])],
    },
    proxy: {
      rights: [...(hasUser ? [] : asRoot), ...limits],
      argv: [process.execPath, "--max-semi-space-size=1", proxyPath, ...(hasUser ? [`--user=${RESOLVER_UID}`] : [])],
    },
    proxyBuild: createHash("sha256")
      .update(process.execPath + process.version + proxyPath)
      .update(await readFile(proxyPath))
      .digest("hex")
      .slice(0, 16),
  };
}

/** Kills the resolver's processes, including dnsmasq's for TCP connections, and removes their files. */
export async function removeDaemons(kept: readonly string[] = []): Promise<void> {
  for (const prefix of ownPrefixes()) {
    const isSpare = (path: string) =>
      path.startsWith(prefix) && !kept.some((name) => path.startsWith(`${ownPrefix()}${name}.`));
    for (const { pid, lastFile } of runningProcesses()) if (isSpare(lastFile)) kill(pid);
    const folder = dirname(`${prefix}file`);
    const paths = (await readdir(folder).catch(() => [])).map((name) => join(folder, name));
    for (const path of paths.filter(isSpare)) await rm(path, { force: true });
  }
  if (kept.length === 0) await rm(ownPrefixes()[0], { recursive: true, force: true });
}

/** Leaves out other users' processes, because anyone can choose a command line. */
function runningProcesses(): { pid: number; argv: string[]; lastFile: string; isLeader: boolean }[] {
  return readdirSync("/proc")
    .filter((entry) => /^[0-9]+$/.test(entry))
    .map(Number)
    .flatMap((pid) => {
      const argv = argumentsOf(pid);
      const lastFile = /^--(?:servers-file|table)=(.+)/.exec(argv.at(-1) ?? "")?.[1];
      if (lastFile === undefined) return [];
      const status = procText(pid, "status");
      if (![RESOLVER_UID, 0].some((uid) => status.includes(`\nUid:\t${uid}\t`))) return [];
      return { pid, argv, lastFile, isLeader: Number(/^NSsid:\t(\d+)/m.exec(status)?.[1]) === pid };
    });
}

/** One process with its files. Call one method at a time. */
export class Daemon {
  readonly #prefix: string;
  readonly #lastFile: string;
  readonly #rights: readonly string[];
  readonly #argv: readonly string[];
  #running: { readonly pid: number; readonly endWatch: () => void } | undefined;
  #files: DaemonSetup["files"] | undefined;
  #hasHung = false;

  constructor({ name, rights, argv, files }: DaemonSetup) {
    this.#prefix = `${ownPrefix()}${name}.`;
    this.#lastFile = `${name}.${Object.keys(files).at(-1)}`;
    this.#rights = rights;
    this.#argv = [...argv, ...Object.keys(files).map((file) => `${OPTION_BY_FILE[file]}=${this.#prefix}${file}`)];
  }

  /** Returns the reason, once, if the process has ended unexpectedly. */
  takeLoss(): string | undefined {
    if (this.#running === undefined || argumentsOf(this.#running.pid).at(-1) === this.#argv.at(-1)) return undefined;
    this.release();
    return this.#hasHung ? HUNG : "it has exited";
  }

  /**
   * Starts the process with these files, or makes the running process read them. Its sockets stay open meanwhile.
   * @throws Error if the files cannot be written, or if the process does not start.
   */
  async serve(files: DaemonSetup["files"]): Promise<void> {
    if (this.#running !== undefined && isDeepStrictEqual(files, this.#files)) return;
    // The unit's umask would close new folders and files to the resolver's user.
    const folder = dirname(this.#prefix);
    const created = await mkdir(folder, { recursive: true });
    if (created !== undefined) await chmod(created, 0o755);
    if (folder !== CONFINED_FOLDER) await chmod(folder, 0o755);
    // A reload drops the queries in flight, so an adopted process keeps files that are right.
    const changed = await Promise.all(
      Object.entries(files).map(([file, text]) => replaceFile(this.#prefix + file, text)),
    );
    const running = this.#running?.pid ?? (await this.#adopt());
    if (running !== undefined && changed.includes(true)) process.kill(running, "SIGHUP");
    if (this.#running === undefined) this.#watch(running ?? (await this.#start()));
    this.#files = files;
  }

  /** Leaves the process running without supervision. */
  release(): void {
    this.#running?.endWatch();
    this.#running = undefined;
  }

  /** Returns the process that has the wanted command line. Without one, ends the processes that hold its port. */
  async #adopt(): Promise<number | undefined> {
    const own = runningProcesses().filter(({ lastFile }) =>
      ownPrefixes().some((prefix) => lastFile === prefix + this.#lastFile),
    );
    const found = own.find(({ argv, isLeader }) => isLeader && isDeepStrictEqual(argv, this.#argv));
    if (found !== undefined || own.length === 0) return found?.pid;
    for (const { pid } of own) kill(pid);
    await sleep(DAEMON_TIMING.exitMs);
    return undefined;
  }

  #watch(pid: number): void {
    this.#hasHung = false;
    const endWatch = watchForHang(
      () => !isStopped(pid),
      () => {
        this.#hasHung = true;
        kill(pid);
      },
    );
    this.#running = { pid, endWatch };
  }

  /** Resolves with the process id when the process listens and handles signals. */
  #start(): Promise<number> {
    const child = startProcess("setpriv", [...this.#rights, ...this.#argv], {
      stdio: ["ignore", "ignore", "pipe"],
      isDetached: true,
    });
    let output = "";
    return new Promise((resolve, reject) => {
      child.stderr?.setEncoding("utf8").on("data", (text: string) => {
        output = (output + text).slice(-OUTPUT_CHARS);
        // Both programs log after they have opened their sockets. Only the lines of the log have the process id.
        if (!text.includes(`[${child.pid}]`)) return;
        child.unref();
        (child.stderr as Socket).unref();
        resolve(child.pid as number);
      });
      child.on("error", reject);
      child.on("close", () =>
        reject(new Error(child.signalCode ?? (output.trim().split("\n").at(-1) || `exit code ${child.exitCode}`))),
      );
    });
  }
}

/** Returns false if the file has this text already. */
async function replaceFile(path: string, text: string): Promise<boolean> {
  if ((await readFile(path, "utf8").catch(() => undefined)) === text) return false;
  await writeAtomically(path, text, 0o644);
  return true;
}

const argumentsOf = (pid: number): string[] => procText(pid, "cmdline").split("\0").slice(0, -1);

function procText(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "utf8");
  } catch {
    return "";
  }
}

function kill(pid: number): void {
  try {
    process.kill(pid, "SIGKILL");
  } catch {
    // The process has already exited.
  }
}
