import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, existsSync, mkdirSync, openSync } from "node:fs";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Inventory } from "./inventory.ts";
import { startTicksOf } from "./remove.ts";

export type ProcessSpec = {
  name: string;
  argv: readonly string[];
  env?: Record<string, string>;
  /** File for stdout and stderr. */
  logPath: string;
  /** The network namespace. Defaults to the host's namespace. */
  namespace?: string;
};

export type Running = {
  name: string;
  logPath: string;
  /** Resolves when the process has ended, for whatever reason. */
  ended: Promise<void>;
  hasEnded(): boolean;
  signal(name: NodeJS.Signals): void;
  stop(withinMs: number): Promise<void>;
};

const wireguardSockets = "/var/run/wireguard";

/** The shell waits for a line on its standard input, so that the program starts after its pid is in the inventory. */
const gate = 'read -r go && exec "$@" </dev/null';

/** Each host gets its own directory for the sockets of wireguard-go, in a private mount namespace. */
const gateWithOwnSockets = `read -r go && mount -t tmpfs tmpfs ${wireguardSockets} && exec "$@" </dev/null`;

/**
 * Starts a process in its own session: Ctrl-C then reaches only the quickstart, which stops its processes in order.
 */
export function startProcess(inventory: Inventory, spec: ProcessSpec): Running {
  mkdirSync(dirname(spec.logPath), { recursive: true, mode: 0o700 });
  const log = openSync(spec.logPath, "a", 0o600);
  const [command, ...args] = entered(inventory, spec);
  const child = spawn(command, args, {
    env: { ...process.env, ...spec.env },
    stdio: ["pipe", log, log],
    detached: true,
  });
  closeSync(log);
  const ended = new Promise<void>((resolve) => {
    child.on("exit", () => resolve());
    child.on("error", () => resolve());
  });
  release(inventory, spec, child);
  return {
    name: spec.name,
    logPath: spec.logPath,
    ended,
    hasEnded: () => child.exitCode !== null || child.signalCode !== null,
    signal: (name) => void child.kill(name),
    stop: async (withinMs) => {
      child.kill("SIGTERM");
      await Promise.race([ended, sleep(withinMs, undefined, { ref: false })]);
      child.kill("SIGKILL");
    },
  };
}

function entered(inventory: Inventory, { namespace, argv }: ProcessSpec): [string, ...string[]] {
  if (namespace === undefined) return ["sh", "-c", gate, "sh", ...argv];
  if (!existsSync(wireguardSockets)) {
    inventory.addDirectory(wireguardSockets);
    mkdirSync(wireguardSockets, { mode: 0o700 });
  }
  return ["ip", "netns", "exec", namespace, "unshare", "--mount", "sh", "-c", gateWithOwnSockets, "sh", ...argv];
}

function release(inventory: Inventory, { name }: ProcessSpec, child: ChildProcess): void {
  child.stdin?.on("error", () => {});
  const startTicks = child.pid === undefined ? undefined : startTicksOf(child.pid);
  if (child.pid === undefined || startTicks === undefined) throw new Error(`${name} could not be started`);
  inventory.addProcess({ name, pid: child.pid, start_ticks: startTicks });
  child.stdin?.end("go\n");
}
