import { createReadStream } from "node:fs";
import { basename } from "node:path";
import { type Ended, type RunOptions, until } from "./command.ts";

/** A way to run hosts: in containers or in virtual machines. Each host is named by a letter. */
export interface Backend {
  /** Whether hosts boot Debian's kernel instead of sharing this machine's. */
  readonly hasOwnKernel: boolean;
  /** Factor for all time limits. */
  readonly slowness: number;
  /** `kernelOptions` are for hosts with their own kernel. */
  start(host: string, kernelOptions?: string): Promise<void>;
  /** Whether the container or virtual machine is running. It may still be booting. */
  isUp(host: string): boolean;
  /** Runs a shell command on the host as root. */
  run(host: string, line: string, options?: RunOptions): Promise<Ended>;
  /** Stops the host and deletes its disk. */
  stop(host: string): Promise<void>;
  /** Lists the hosts that have a disk. */
  hosts(): readonly string[];
}

export const HOSTS = ["a", "b", "c", "d", "e", "f"] as const;

/** The host's number, 1 for `a`. It is also the last byte of the host's address. */
export function numberOf(host: string): number {
  const index = HOSTS.indexOf(host as (typeof HOSTS)[number]);
  if (index < 0) throw new Error(`${host} is not a host: use a letter from ${HOSTS[0]} to ${HOSTS.at(-1)}`);
  return index + 1;
}

export const addressOf = (host: string): string => `10.77.0.${numberOf(host)}`;

const BOOT_SECONDS = 120;
/** A command that starts while its host goes down may never end. */
const PROBE = { timeoutMs: 20_000 };

/** A Debian host under systemd. */
export class Host {
  readonly name: string;
  readonly address: string;
  readonly hasOwnKernel: boolean;
  readonly slowness: number;
  readonly #backend: Backend;

  constructor(backend: Backend, name: string) {
    this.#backend = backend;
    this.hasOwnKernel = backend.hasOwnKernel;
    this.slowness = backend.slowness;
    this.name = name;
    this.address = addressOf(name);
  }

  /** Starts the host if it is not running, and waits until it has booted. */
  async up(): Promise<void> {
    if (!this.#backend.isUp(this.name)) await this.#backend.start(this.name);
    await until(`host ${this.name} boots`, BOOT_SECONDS * this.slowness, async () => {
      if (!this.#backend.isUp(this.name)) throw new Error(`host ${this.name} ended while it booted`);
      const { output } = await this.try("systemctl is-system-running", PROBE);
      // `degraded` means that a unit failed, but the boot is complete.
      return ["running", "degraded"].includes(output) || undefined;
    });
  }

  try(line: string, options?: RunOptions): Promise<Ended> {
    return this.#backend.run(this.name, line, options);
  }

  /** Runs a shell command and returns its output. Throws if it fails. */
  async run(line: string, options?: RunOptions): Promise<string> {
    const { code, output } = await this.try(line, options);
    if (code !== 0) throw new Error(`on host ${this.name}: ${line}\nexit ${code}: ${output}`);
    return output;
  }

  /** Repeats a shell command until its output matches, whatever its exit code. Throws with the last output. */
  async waitForOutput(line: string, pattern: RegExp): Promise<RegExpExecArray> {
    let output = "";
    return until(`host ${this.name} says ${pattern}`, 60 * this.slowness, async () => {
      ({ output } = await this.try(line));
      return pattern.exec(output) ?? undefined;
    }).catch((error: Error) => {
      throw new Error(`${error.message}. It says:\n${output}`);
    });
  }

  /** Switches the host off, and starts it with more options on its kernel's command line. */
  async bootWith(kernelOptions: string): Promise<void> {
    await this.try("systemctl --no-block poweroff");
    await until(
      `host ${this.name} goes off`,
      BOOT_SECONDS * this.slowness,
      async () => !this.#backend.isUp(this.name) || undefined,
    );
    await this.#backend.start(this.name, kernelOptions);
    await this.up();
  }

  /** Copies a local file into a folder on the host. Returns its path there. */
  async put(file: string, folder = "/root"): Promise<string> {
    const path = `${folder}/${basename(file)}`;
    await this.run(`cat > '${path}'`, { input: createReadStream(file) });
    return path;
  }

  async reboot(): Promise<void> {
    const bootId = () => this.try("cut -d' ' -f22 /proc/1/stat; cat /proc/sys/kernel/random/boot_id", PROBE);
    const before = await bootId();
    // A busy host may be slow to accept this command.
    await this.try("systemctl --no-block reboot");
    await until(`host ${this.name} goes down`, BOOT_SECONDS * this.slowness, async () => {
      if (!this.#backend.isUp(this.name)) return true;
      const { code, output } = await bootId();
      return (code === 0 && output !== before.output) || undefined;
    });
    await this.up();
  }

  stop(): Promise<void> {
    return this.#backend.stop(this.name);
  }
}
