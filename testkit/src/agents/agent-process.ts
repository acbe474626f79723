import { type ChildProcess, spawn } from "node:child_process";
import { type Client, type ClientOptions, createClient } from "@arctic/client";
import { asUser, baseEnvironment, programArguments } from "../base/programs.ts";
import { until } from "./agents.ts";

const NODE_ARGUMENTS = programArguments("arctic-agent");

/** A real `arctic-agent` process on loopback. */
export interface AgentProcess {
  readonly child: ChildProcess;
  readonly port: number;
  readonly fingerprint: string;
  /** Returns everything that the process has written so far. */
  log(): string;
  /** Returns the log lines for the given event. */
  lines(event: string): Readonly<Record<string, unknown>>[];
  client(auth?: ClientOptions["auth"]): Client;
  /** Sends the signal and resolves with the exit code, or with `null` if a signal terminated the process. */
  end(signal: "SIGKILL" | "SIGTERM"): Promise<number | null>;
}

export interface ProcessOptions {
  readonly environment: Readonly<Record<string, string>>;
  readonly args?: readonly string[];
  /** The user and group id that the process runs as. */
  readonly user?: number;
  /** A wrapper that executes another command, as `nsenter` does. */
  readonly within?: readonly string[];
}

/** Returns the environment for an agent that listens on loopback and keeps its state in `stateDir`. */
export function loopbackEnvironment(stateDir: string, rootsPath: string, port = 0): Record<string, string> {
  return {
    API_PORT: String(port),
    API_HOST: "127.0.0.1",
    ARCTIC_STATE_DIR: stateDir,
    ARCTIC_LICENSE_ROOTS: rootsPath,
    ALLOW_LOOPBACK_PEERS: "true",
    ARCTIC_DATAPLANE_SOCKET: "/nonexistent/arctic-dataplane.sock",
    CLUSTER_HEARTBEAT_INTERVAL_SECONDS: "1",
  };
}

/** Starts the process and waits until it listens. If the process exits first, throws an Error with its log. */
export function startAgentProcess(options: ProcessOptions): Promise<AgentProcess> {
  return launchAgentProcess(options).listening();
}

/** An agent process that may not be listening yet. */
export interface LaunchedAgent extends Pick<AgentProcess, "child" | "log" | "lines" | "end"> {
  listening(): Promise<AgentProcess>;
}

export function launchAgentProcess(options: ProcessOptions): LaunchedAgent {
  const { environment, args = [], user, within = [] } = options;
  const [command = process.execPath, ...rest] = [
    ...within,
    ...asUser(user, [process.execPath, ...NODE_ARGUMENTS, ...args]),
  ];
  const child = spawn(command, rest, {
    env: { ...baseEnvironment(), ...environment },
    stdio: ["ignore", "ignore", "pipe"],
  });
  let log = "";
  child.stderr.on("data", (chunk: Buffer) => {
    log += chunk.toString("utf8");
  });
  const lines = (event: string) =>
    log
      .split("\n")
      .filter((line) => line.includes(`"event":"${event}"`) && line.endsWith("}"))
      .map((line) => JSON.parse(line) as Record<string, unknown>);
  const launched = {
    child,
    log: () => log,
    lines,
    end: (signal: "SIGKILL" | "SIGTERM") => ended(child, signal),
  };
  return {
    ...launched,
    async listening() {
      const line = await until("the agent listens", () => {
        if (child.exitCode !== null || child.signalCode !== null) throw new Error(log);
        return lines("agent.listening")[0];
      });
      const port = Number(line.port);
      const fingerprint = String(line.tls_fingerprint);
      const client = (auth?: ClientOptions["auth"]) =>
        createClient({
          endpoints: [`https://127.0.0.1:${port}`],
          trust: { type: "fingerprints", sha256: [fingerprint] },
          timeoutMs: 30_000,
          ...(auth === undefined ? {} : { auth }),
        });
      return { ...launched, port, fingerprint, client };
    },
  };
}

function ended(child: ChildProcess, signal: "SIGKILL" | "SIGTERM"): Promise<number | null> {
  return new Promise((resolve) => {
    if (child.exitCode !== null || child.signalCode !== null) {
      resolve(child.exitCode);
      return;
    }
    child.once("close", (code) => resolve(code));
    child.kill(signal);
  });
}

/** Runs `arctic-agent` and waits for it to exit. */
export function runAgentCommand(
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): Promise<{ readonly code: number | null; readonly output: string }> {
  return new Promise((resolve) => {
    const child = spawn(process.execPath, [...NODE_ARGUMENTS, ...args], {
      env: { ...baseEnvironment(), ...environment },
      stdio: ["ignore", "pipe", "pipe"],
      timeout: 90_000,
    });
    let output = "";
    for (const stream of [child.stdout, child.stderr])
      stream.on("data", (chunk: Buffer) => {
        output += chunk.toString("utf8");
      });
    child.once("close", (code) => resolve({ code, output }));
  });
}
