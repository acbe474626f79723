/** Runs dnsmasq without privileges, in a session of its own. It outlives the data plane, and the next data plane adopts it. */
import { accessSync, constants, existsSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { chmod, mkdir, readdir, readFile, rm } from "node:fs/promises";
import type { Socket } from "node:net";
import { basename, dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { writeAtomically } from "../base/linux/atomic-file.ts";
import { HUNG, isStopped, watchForHang } from "../base/linux/hangs.ts";
import { withoutSysAdmin } from "../base/linux/prerequisites.ts";
import { type Runner, startProcess } from "../base/linux/runner.ts";
import { DNSMASQ_GROUP_TIMING } from "../base/timing/resolver.ts";
import { RESOLVER_UID } from "../plan/desired/names.ts";
import { type DnsmasqFiles, EARLIER_OPTIONS, RECENT_OPTIONS } from "./configuration.ts";

const RUNTIME_FOLDER = "/run/arctic";
/** The only runtime folder that the AppArmor profile of dnsmasq lets it read. The profile allows no subfolder there. */
const CONFINED_FOLDER = "/run/dnsmasq";
const OUTPUT_CHARS = 300;

/**
 * The possible beginnings of the paths of dnsmasq's files, the usual one first. The state folder is closed to other users.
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

export interface DnsmasqProgram {
  /** The arguments with which `setpriv` starts dnsmasq. */
  readonly command: readonly string[];
  /** The number after "2.". */
  readonly minorVersion: number;
}

/** Returns undefined if dnsmasq is not installed. */
export async function findDnsmasq(runner: Runner): Promise<DnsmasqProgram | undefined> {
  const { code } = await runner.run(["dnsmasq", "--test", "--conf-file=/dev/null", ...RECENT_OPTIONS]);
  if (code === 127) return undefined;
  const ownUser = [`--reuid=${RESOLVER_UID}`, `--regid=${RESOLVER_UID}`, "--clear-groups"];
  // A user namespace may have no other user. dnsmasq then stays root there, without any capability.
  const hasUser = (await runner.run(["setpriv", ...ownUser, "true"])).code === 0;
  const rights = hasUser ? ownUser : ["--securebits=+noroot,+noroot_locked"];
  const options = code === 0 ? RECENT_OPTIONS : EARLIER_OPTIONS;
  const [, minor = Infinity] = / 2\.(\d+)/.exec((await runner.run(["dnsmasq", "--version"])).stdout) ?? [];
  const command = [...rights, "--no-new-privs", ...withoutSysAdmin(), "dnsmasq", ...options];
  return { command, minorVersion: Number(minor) };
}

/** Kills this host's dnsmasq processes, including those for TCP connections, and removes their files. */
export async function removeDnsmasqRemains(kept: readonly string[] = []): Promise<void> {
  for (const prefix of ownPrefixes()) {
    const isSpare = (path: string) =>
      path.startsWith(prefix) && !kept.some((name) => path.startsWith(`${ownPrefix()}${name}.`));
    for (const { pid, serversPath } of runningProcesses()) if (isSpare(serversPath)) kill(pid);
    const folder = dirname(`${prefix}file`);
    const paths = (await readdir(folder).catch(() => [])).map((name) => join(folder, name));
    for (const path of paths.filter(isSpare)) await rm(path, { force: true });
  }
  if (kept.length === 0) await rm(ownPrefixes()[0], { recursive: true, force: true });
}

/** Leaves out other users' processes, because anyone can choose a command line. */
function runningProcesses(): { pid: number; argv: string[]; serversPath: string; isLeader: boolean }[] {
  return readdirSync("/proc")
    .filter((entry) => /^[0-9]+$/.test(entry))
    .map(Number)
    .flatMap((pid) => {
      const argv = argumentsOf(pid);
      const status = argv[0] === "dnsmasq" ? procText(pid, "status") : "";
      if (![RESOLVER_UID, 0].some((uid) => status.includes(`\nUid:\t${uid}\t`))) return [];
      const serversPath = argv.at(-1)?.replace("--servers-file=", "") ?? "";
      return { pid, argv, serversPath, isLeader: Number(/^NSsid:\t(\d+)/m.exec(status)?.[1]) === pid };
    });
}

/** One dnsmasq with its files. Call one method at a time. */
export class Dnsmasq {
  readonly #paths: DnsmasqFiles;
  readonly #options: readonly string[];
  #running: { readonly pid: number; readonly endWatch: () => void } | undefined;
  #files: DnsmasqFiles | undefined;
  #hasHung = false;

  constructor(name: string, options: readonly string[]) {
    this.#paths = { hosts: `${ownPrefix()}${name}.hosts`, servers: `${ownPrefix()}${name}.servers` };
    this.#options = [...options, `--addn-hosts=${this.#paths.hosts}`, `--servers-file=${this.#paths.servers}`];
  }

  /** Returns the reason, once, if the process has ended unexpectedly. */
  takeLoss(): string | undefined {
    if (this.#running === undefined || argumentsOf(this.#running.pid).at(-1) === this.#options.at(-1)) return undefined;
    this.release();
    return this.#hasHung ? HUNG : "it has exited";
  }

  /**
   * Starts dnsmasq with these files, or makes the running process read them. Its sockets stay open meanwhile.
   * @throws Error if the files cannot be written, or if dnsmasq does not start.
   */
  async serve({ command }: DnsmasqProgram, files: DnsmasqFiles): Promise<void> {
    if (this.#running !== undefined && isDeepStrictEqual(files, this.#files)) return;
    // The unit's umask would close new folders and files to dnsmasq's user.
    const folder = dirname(this.#paths.hosts);
    const created = await mkdir(folder, { recursive: true });
    if (created !== undefined) await chmod(created, 0o755);
    if (folder !== CONFINED_FOLDER) await chmod(folder, 0o755);
    // A reload drops the queries in flight, so an adopted process keeps files that are right.
    const changed = [
      await replaceFile(this.#paths.hosts, files.hosts),
      await replaceFile(this.#paths.servers, files.servers),
    ];
    const running = this.#running?.pid ?? (await this.#adopt(command));
    if (running !== undefined && changed.includes(true)) process.kill(running, "SIGHUP");
    if (this.#running === undefined) this.#watch(running ?? (await this.#start(command)));
    this.#files = files;
  }

  /** Leaves the process running without supervision. */
  release(): void {
    this.#running?.endWatch();
    this.#running = undefined;
  }

  /** Returns the process that has the wanted command line. Without one, ends the processes that hold its port. */
  async #adopt(command: readonly string[]): Promise<number | undefined> {
    const wanted = [...command.slice(command.indexOf("dnsmasq")), ...this.#options];
    const name = basename(this.#paths.servers).replace(/^arctic-\d+-/, "");
    const own = runningProcesses().filter(({ serversPath }) =>
      ownPrefixes().some((prefix) => serversPath === prefix + name),
    );
    const found = own.find(({ argv, isLeader }) => isLeader && isDeepStrictEqual(argv, wanted));
    if (found !== undefined || own.length === 0) return found?.pid;
    for (const { pid } of own) kill(pid);
    await sleep(DNSMASQ_GROUP_TIMING.exitMs);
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

  /** Resolves with the process id when dnsmasq listens and handles signals. */
  #start(command: readonly string[]): Promise<number> {
    const child = startProcess("setpriv", [...command, ...this.#options], {
      stdio: ["ignore", "ignore", "pipe"],
      isDetached: true,
    });
    let output = "";
    return new Promise((resolve, reject) => {
      child.stderr?.setEncoding("utf8").on("data", (text: string) => {
        output = (output + text).slice(-OUTPUT_CHARS);
        // dnsmasq opens its log after its sockets. Only the lines of the log have its process id.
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
