import { type ChildProcess, spawn } from "node:child_process";
import { createWriteStream, mkdirSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createClient, fetchTlsFingerprint } from "@arctic/client";
import { until } from "../agents/agents.ts";
import { isBehindNat, PRIVATE_ADDRESS } from "../agents/layout.ts";
import { baseEnvironment, programArguments } from "../base/programs.ts";
import type { Person } from "./arctic.ts";

const START_LIMIT_MS = 30_000;
const STOP_LIMIT_MS = 5_000;
const LISTENING = "agent.listening";

/** Further environment variables of an agent. */
type Settings = Readonly<Record<string, string>>;

export interface RunningAgent {
  readonly address: string;
  /** Restarts the agent at a port that it does not announce. */
  moveBehindNat(): Promise<RunningAgent>;
  stop(signal?: "SIGKILL"): Promise<void>;
}

/** Starts a real agent on loopback, without a data plane. By default the agent listens on a free port. */
export async function startAgent(
  directory: string,
  rootsPath: string | undefined,
  given?: number,
  advertised?: string,
  settings: Settings = {},
): Promise<RunningAgent> {
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const start = async () => startOn(given ?? (await freePort()), directory, rootsPath, advertised, settings);
  // Retry once, because another test's agent may take the free port before this agent binds it.
  return given === undefined ? start().catch(start) : start();
}

/** Moves the layout's branches behind NAT, after a cluster has been formed by dialling them. Returns the running agents. */
export async function applyLayout(agents: readonly RunningAgent[], json: Person["json"]): Promise<RunningAgent[]> {
  const moved = await Promise.all(agents.map((agent, index) => (isBehindNat(index) ? agent.moveBehindNat() : agent)));
  await until("all members are linked", async () => {
    const { totals } = await json("cluster", "status");
    return totals.connected === totals.members - 1;
  });
  return moved;
}

async function startOn(
  port: number,
  directory: string,
  rootsPath: string | undefined,
  advertised: string | undefined,
  settings: Settings,
): Promise<RunningAgent> {
  const address = `127.0.0.1:${port}`;
  const child = spawn(process.execPath, programArguments("arctic-agent"), {
    env: {
      ...baseEnvironment(),
      API_HOST: "127.0.0.1",
      API_PORT: String(port),
      ARCTIC_STATE_DIR: join(directory, "state"),
      ARCTIC_LICENSE_ROOTS: rootsPath,
      ARCTIC_DATAPLANE_SOCKET: join(directory, "no-dataplane.sock"),
      ARCTIC_ADVERTISE: advertised ?? address,
      ALLOW_LOOPBACK_PEERS: "true",
      ...settings,
    },
    stdio: ["ignore", "pipe", "pipe"],
  });
  const log = createWriteStream(join(directory, "agent.log"));
  child.stdout.pipe(log, { end: false });
  child.stderr.pipe(log, { end: false });
  try {
    await untilAlive(address, child);
  } catch (error) {
    await stopChild(child);
    throw error;
  }
  const moveBehindNat = async (): Promise<RunningAgent> => {
    await stopChild(child);
    return startAgent(directory, rootsPath, undefined, PRIVATE_ADDRESS, settings);
  };
  return { address, moveBehindNat, stop: (signal) => stopChild(child, signal) };
}

async function untilAlive(address: string, child: ChildProcess): Promise<void> {
  const endAt = Date.now() + START_LIMIT_MS;
  let last: unknown = "it does not listen";
  let output = "";
  const collect = (text: Buffer) => {
    if (!output.includes(LISTENING)) output += text;
  };
  child.stdout?.on("data", collect);
  child.stderr?.on("data", collect);
  while (Date.now() < endAt) {
    if (child.exitCode !== null) throw new Error(`the agent ended with ${child.exitCode} before it answered`);
    // Until this agent logs that it is listening, any answer on the port would come from another agent.
    if (!output.includes(LISTENING)) {
      await sleep(20);
      continue;
    }
    try {
      const trust = { type: "fingerprints" as const, sha256: [await fetchTlsFingerprint(address, 2000)] };
      const client = createClient({ endpoints: [address], trust, timeoutMs: 2000 });
      await client.getLive().finally(() => client.close());
      return;
    } catch (error) {
      last = error;
      await sleep(100);
    }
  }
  throw new Error(`the agent at ${address} did not answer within ${START_LIMIT_MS} ms: ${last}`);
}

async function stopChild(child: ChildProcess, signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const ended = new Promise<void>((resolve) => child.once("exit", () => resolve()));
  child.kill(signal);
  const timer = setTimeout(() => child.kill("SIGKILL"), STOP_LIMIT_MS);
  await ended;
  clearTimeout(timer);
}

export function freePort(): Promise<number> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once("error", reject);
    server.listen(0, "127.0.0.1", () => {
      const { port } = server.address() as AddressInfo;
      server.close(() => resolve(port));
    });
  });
}
