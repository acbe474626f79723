import type { ChildProcess } from "node:child_process";
import { readdir, readFile, readlink, rm } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { HUNG, makesProgress, watchForHang } from "../base/linux/hangs.ts";
import { confinement } from "../base/linux/prerequisites.ts";
import { endProcess, runOrThrow, SYSTEM_PATH, startProcess } from "../base/linux/runner.ts";
import { USERSPACE_WIREGUARD_TIMING } from "../base/timing/tempest.ts";
import { uapiDeviceFrom, uapiRequest, uapiSetRequest } from "./uapi.ts";
import {
  findLink,
  type Wireguard,
  type WireguardConfig,
  type WireguardPeerStatus,
  type WireguardPlace,
} from "./wireguard.ts";
import { plannedEndpoints, rewrittenEndpoints, type WireguardDevice, wireguardChanges } from "./wireguard-changes.ts";

const SOCKET_FOLDER = "/var/run/wireguard";
/**
 * The environment of wireguard-go. It also distinguishes Arctic's processes from processes that other programs start.
 */
const ENVIRONMENT = { PATH: SYSTEM_PATH, LOG_LEVEL: "error", WG_PROCESS_FOREGROUND: "1" };

export interface UserspaceOptions extends WireguardPlace {
  /** Called when `wireguard-go` exits unexpectedly. */
  readonly onLost: (reason: string) => void;
}

/** Runs `wireguard-go` in the foreground. The child exits with this process, even if this process is killed. */
export class UserspaceWireguard implements Wireguard {
  readonly #options: UserspaceOptions;
  readonly #socketPath: string;
  #child: ChildProcess | undefined;
  /**
   * Whether the search for a previous data plane's wireguard-go has run. Any later process belongs to this data plane.
   */
  #hasSearched = false;
  /** Each peer's endpoint in the last plan, by public key. */
  #plannedEndpoints = new Map<string, string>();

  constructor(options: UserspaceOptions) {
    this.#options = options;
    this.#socketPath = `${SOCKET_FOLDER}/${options.name}.sock`;
  }

  async up(): Promise<number> {
    if (this.#child !== undefined && this.#child.exitCode === null && this.#child.signalCode === null) return 0;
    await this.#removeLeftover();
    const { name, runner, inner } = this.#options;
    if (await this.#isSocketServed())
      throw new Error(`an interface named ${name} belongs to another wireguard-go: stop it or give it another name`);
    const child = startProcess("setpriv", [...confinement(), "wireguard-go", "-f", name], {
      env: ENVIRONMENT,
      stdio: ["ignore", "pipe", "pipe"],
    });
    let errorOutput = "";
    // wireguard-go logs its errors to standard output.
    for (const output of [child.stdout, child.stderr])
      output?.setEncoding("utf8").on("data", (chunk: string) => {
        errorOutput = (errorOutput + chunk).slice(-2_000);
      });
    const isWorking = makesProgress(child.pid);
    const hasAnswered = answersAt(this.#socketPath);
    const endWatch = watchForHang(
      () => (this.#child === child ? hasAnswered() : isWorking()),
      () => {
        errorOutput = HUNG;
        child.kill("SIGKILL");
      },
    );
    child.on("error", (error) => {
      endWatch();
      errorOutput += error.message;
    });
    child.on("exit", (code, signal) => {
      endWatch();
      if (this.#child !== child) return;
      this.#child = undefined;
      this.#options.onLost(`wireguard-go ended (${signal ?? code}): ${errorOutput.trim() || "no message"}`);
    });
    if (!(await this.#answers(child))) {
      child.kill("SIGKILL");
      throw new Error(`wireguard-go did not start ${name}: ${errorOutput.trim() || "no message"}`);
    }
    if (inner !== undefined)
      await runOrThrow(runner, ["ip", "link", "set", "dev", name, "netns", inner.path]).catch((error: unknown) => {
        child.kill("SIGKILL");
        throw error;
      });
    this.#plannedEndpoints = new Map();
    this.#child = child;
    return inner === undefined ? 0 : USERSPACE_WIREGUARD_TIMING.noticeMs;
  }

  async configure(config: WireguardConfig): Promise<void> {
    const changes = wireguardChanges(await this.#device(), config, this.#plannedEndpoints);
    if (changes !== undefined) await uapiRequest(this.#socketPath, uapiSetRequest(changes));
    this.#plannedEndpoints = plannedEndpoints(config);
  }

  async forgetSources(): Promise<void> {
    if (this.#child === undefined) return;
    const changes = rewrittenEndpoints(await this.#device());
    if (changes.peers.length > 0) await uapiRequest(this.#socketPath, uapiSetRequest(changes));
  }

  async status(): Promise<ReadonlyMap<string, WireguardPeerStatus>> {
    if (this.#child === undefined) return new Map();
    const { peers } = await this.#device();
    return new Map(peers.map((peer) => [peer.publicKey, peer]));
  }

  async down(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    this.#plannedEndpoints = new Map();
    if (child !== undefined) await endProcess(child, USERSPACE_WIREGUARD_TIMING.stopLimitMs);
    await this.#removeLeftover();
  }

  async #device(): Promise<WireguardDevice> {
    return uapiDeviceFrom(await uapiRequest(this.#socketPath, "get=1\n\n"));
  }

  #isSocketServed(): Promise<boolean> {
    return this.#device().then(
      () => true,
      () => false,
    );
  }

  async #answers(child: ChildProcess): Promise<boolean> {
    const endsAt = performance.now() + USERSPACE_WIREGUARD_TIMING.startLimitMs;
    while (performance.now() < endsAt && (child.exitCode ?? child.signalCode) === null && child.pid !== undefined) {
      if (await this.#isSocketServed()) return true;
      await sleep(20);
    }
    return false;
  }

  /**
   * Kills a previous data plane's wireguard-go, which would keep the interface. Then removes the socket file that the
   * process leaves.
   */
  async #removeLeftover(): Promise<void> {
    const { name, inner, runner: onHost } = this.#options;
    const runner = inner?.runner ?? onHost;
    const pid = this.#hasSearched ? undefined : await pidOfWireguard(name);
    this.#hasSearched = true;
    if (pid !== undefined) {
      process.kill(pid, "SIGKILL");
      const endsAt = performance.now() + USERSPACE_WIREGUARD_TIMING.stopLimitMs;
      while (performance.now() < endsAt && (await findLink(runner, name)) !== undefined) await sleep(20);
    }
    // Another program's wireguard-go would exit if its socket were removed.
    if (!(await this.#isSocketServed())) await rm(this.#socketPath, { force: true });
  }
}

/**
 * Returns a liveness check. Each call returns whether the previous request has finished, and if so sends another no-op
 * request.
 */
function answersAt(socketPath: string): () => boolean {
  let isWaiting = false;
  const ended = (): void => {
    isWaiting = false;
  };
  return () => {
    if (isWaiting) return false;
    isWaiting = true;
    uapiRequest(socketPath, "set=1\n\n").then(ended, ended);
    return true;
  };
}

/** Finds a predecessor's `wireguard-go -f NAME` in this network namespace. Other namespaces may use the same name. */
async function pidOfWireguard(name: string): Promise<number | undefined> {
  const own = await networkNamespaceOf("self");
  for (const entry of await readdir("/proc")) {
    if (!/^[0-9]+$/.test(entry)) continue;
    const command = await readFile(`/proc/${entry}/cmdline`, "utf8").catch(() => "");
    if (command !== `wireguard-go\0-f\0${name}\0`) continue;
    const variables = (await readFile(`/proc/${entry}/environ`, "utf8").catch(() => "")).split("\0");
    const isOurs = Object.entries(ENVIRONMENT).every(([key, value]) => variables.includes(`${key}=${value}`));
    if (isOurs && (await networkNamespaceOf(entry)) === own) return Number(entry);
  }
  return undefined;
}

function networkNamespaceOf(pid: string): Promise<string> {
  return readlink(`/proc/${pid}/ns/net`).catch(() => "");
}
