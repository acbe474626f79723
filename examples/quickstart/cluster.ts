import { chmodSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Finished, finish } from "./host/command.ts";
import { type Running, startProcess } from "./host/processes.ts";
import { fromOutside, ownUserNamespace } from "./host/user-namespace.ts";
import { checkout, logPath, type Run } from "./run.ts";

export type HostSpec = {
  name: string;
  /** Network namespace. If absent, the agent runs on loopback in the host's own network. */
  namespace?: string;
  /** The API's address for other hosts, as HOST:PORT. */
  address: string;
  /** The data plane's `ARCTIC_UPLINKS`. */
  uplinks?: string;
};

/** Starts a data plane like an installed one, with its files in the run directory. */
export function startDataplane(run: Run, { name, namespace, uplinks }: HostSpec): Running {
  const dataplaneProgram = join(checkout, "packages/dataplane/dist/main.js");
  const directory = hostDirectory(run, name);
  return start(run, `${name}-dataplane`, namespace, [process.execPath, dataplaneProgram], {
    ARCTIC_DATAPLANE_STATE_DIR: join(directory, "dataplane"),
    ARCTIC_DATAPLANE_SOCKET: socketPath(run, name),
    LOG_FORMAT: "text",
    ...(uplinks === undefined ? {} : { ARCTIC_UPLINKS: uplinks }),
  });
}

/** Starts an agent like an installed one, with its files in the run directory. */
export function startAgent(run: Run, spec: HostSpec): Running {
  const { name, namespace, address } = spec;
  const agentProgram = join(checkout, "packages/agent/dist/main.js");
  const onLoopback = namespace === undefined;
  return start(run, `${name}-agent`, namespace, [process.execPath, agentProgram], {
    API_PORT: address.slice(address.lastIndexOf(":") + 1),
    ARCTIC_ADVERTISE: address,
    ARCTIC_STATE_DIR: join(hostDirectory(run, name), "agent"),
    ARCTIC_DATAPLANE_SOCKET: socketPath(run, name),
    LOG_FORMAT: "text",
    ...(onLoopback ? { API_HOST: "127.0.0.1", ALLOW_LOOPBACK_PEERS: "true" } : {}),
  });
}

function start(
  run: Run,
  name: string,
  namespace: string | undefined,
  argv: string[],
  env: Record<string, string>,
): Running {
  const where = namespace === undefined ? {} : { namespace };
  const running = startProcess(run.inventory, { name, argv, env, logPath: logPath(run, name), ...where });
  run.processes.push(running);
  return running;
}

export function hostDirectory(run: Run, name: string): string {
  const directory = join(run.directory, name);
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  return directory;
}

function socketPath(run: Run, name: string): string {
  return join(hostDirectory(run, name), "dataplane.sock");
}

/** Returns the command line that runs `argv` in the namespace. Without a namespace, returns `argv`. */
export function within(namespace: string | undefined, argv: readonly string[]): string[] {
  return namespace === undefined ? [...argv] : ["ip", "netns", "exec", namespace, ...argv];
}

export type Arctic = {
  /** Runs a command and returns its standard output. Throws if it fails. */
  text(...args: string[]): Promise<string>;
  json(...args: string[]): Promise<unknown>;
  finish(...args: string[]): Promise<Finished>;
  /** Writes a script with which the user runs `arctic` on this cluster. Returns its path. */
  writeScript(): string;
};

/** Runs the CLI in a namespace from which it can reach the cluster. */
export function arcticIn(run: Run, namespace: string | undefined): Arctic {
  const commandProgram = join(checkout, "packages/cli/bin/arctic.js");
  const configuration = join(run.directory, "config.yaml");
  const command = [process.execPath, commandProgram];
  const argv = within(namespace, command);
  const scriptArgv =
    namespace === undefined || ownUserNamespace() === undefined ? argv : fromOutside(namespace, command);
  const call = (...args: string[]) =>
    finish([...argv, ...args], {
      env: { ARCTIC_CONFIG: configuration, XDG_CACHE_HOME: join(run.directory, "cache"), NO_COLOR: "1" },
      timeoutMs: 120_000,
      signal: run.signal,
    });
  const text = async (...args: string[]) => {
    const { code, stdout, stderr } = await call(...args);
    if (code !== 0) throw new Error(`arctic ${args.join(" ")}: exit ${code}\n${stderr.trim() || stdout.trim()}`);
    return stdout;
  };
  return {
    text,
    json: async (...args) => JSON.parse(await text(...args, "--json")) as unknown,
    finish: call,
    writeScript: () => writeScript(run, configuration, scriptArgv),
  };
}

function writeScript(run: Run, configuration: string, argv: readonly string[]): string {
  const path = join(run.directory, "arctic");
  const quoted = argv.map((word) => `'${word.replaceAll("'", "'\\''")}'`).join(" ");
  writeFileSync(path, `#!/bin/sh\nARCTIC_CONFIG='${configuration}' exec ${quoted} "$@"\n`);
  chmodSync(path, 0o700);
  return path;
}

/**
 * Resolves when the agent answers GET /livez with 200. Throws with the last response after `seconds`, or immediately
 * if the agent exits.
 */
export async function waitUntilAlive(run: Run, host: HostSpec, agent: Running, seconds = 20): Promise<void> {
  const program = join(checkout, "examples/quickstart/programs/livez.ts");
  const port = host.address.slice(host.address.lastIndexOf(":") + 1);
  const argv = within(host.namespace, [process.execPath, program, port, String(seconds)]);
  const answered = new AbortController();
  const signal = AbortSignal.any([run.signal, answered.signal]);
  const asked = finish(argv, { timeoutMs: (seconds + 10) * 1000, signal });
  const first = await Promise.race([asked, agent.ended]);
  answered.abort();
  if (first === undefined) throw new Error(`${agent.name} exited unexpectedly`);
  if (first.code !== 0) throw new Error(`${agent.name}: ${first.stderr.trim()}`);
}
