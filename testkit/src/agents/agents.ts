import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Bootstrapped, type Client, createClient } from "@arctic/client";
import type { License } from "@arctic/core";
import { type Agent, type AgentConfig, type AgentParts, createAgent } from "../../../packages/agent/src/index.ts";
import { pauseAfter } from "../base/poll.ts";
import { PRIVATE_ADDRESS } from "./layout.ts";

/** An agent in this process, on loopback with real TLS and SQLite. */
export interface TestAgent {
  readonly agent: Agent;
  readonly config: AgentConfig;
  readonly logLines: string[];
  /** Returns the agent's address as `127.0.0.1:port`. */
  address(): string;
  /** A client without credentials, over pinned TLS. */
  stranger(): Client;
  /** Restarts the agent, and calls `between` while the agent is down. */
  restart(between?: () => void): Promise<void>;
  /** Restarts the agent at a port that no peer knows, so that only its own dials succeed. */
  moveBehindNat(): Promise<void>;
  remove(): Promise<void>;
}

export function testConfig(rootsPath: string | undefined, change: Partial<AgentConfig> = {}): AgentConfig {
  return {
    apiPort: 0,
    apiHost: "127.0.0.1",
    stateDir: mkdtempSync(join(tmpdir(), "arctic-agent-")),
    licenseRootsPath: rootsPath,
    dataplaneSocket: "/nonexistent/arctic-dataplane.sock",
    advertise: [],
    heartbeatEveryMs: 1_000,
    logFormat: "json",
    logLevel: "debug",
    allowLoopbackPeers: true,
    plainHttp: false,
    ...change,
  };
}

export async function startTestAgent(
  rootsPath: string | undefined,
  change: Partial<AgentConfig> = {},
  parts: AgentParts = {},
): Promise<TestAgent> {
  const config = testConfig(rootsPath, change);
  const logLines: string[] = [];
  let agent = createAgent(config, { writeLog: (line) => logLines.push(line), ...parts });
  await agent.start();
  let { port } = agent.status();
  const stranger = () =>
    createClient({
      endpoints: [`https://127.0.0.1:${port}`],
      trust: { type: "fingerprints", sha256: [agent.status().tlsFingerprint ?? ""] },
      timeoutMs: 30_000,
    });
  return {
    get agent() {
      return agent;
    },
    config,
    logLines,
    address: () => `127.0.0.1:${port}`,
    stranger,
    async restart(between) {
      await agent.stop();
      between?.();
      agent = createAgent({ ...config, apiPort: port }, { writeLog: (line) => logLines.push(line), ...parts });
      await agent.start();
      ({ port } = agent.status());
    },
    async moveBehindNat(this: TestAgent) {
      port = 0;
      Object.assign(config, { advertise: [PRIVATE_ADDRESS] });
      await this.restart();
    },
    async remove() {
      await agent.stop();
      rmSync(config.stateDir, { recursive: true, force: true });
    },
  };
}

/** Bootstraps the agent so that it announces its loopback address and any cluster of the same customer may add it. */
export async function bootstrapped(test: TestAgent, license: License, name: string): Promise<Bootstrapped> {
  const client = test.stranger();
  try {
    return await client.bootstrap({ license, name, addresses: [test.address()], accept_anybody: true });
  } finally {
    client.close();
  }
}

/** Returns a client for the given agent that authenticates with the shared credential in `made`. */
export function clientOf(test: TestAgent, made: Pick<Bootstrapped, "client_id" | "client_secret">): Client {
  return createClient({
    endpoints: [`https://${test.address()}`],
    trust: { type: "fingerprints", sha256: [test.agent.status().tlsFingerprint ?? ""] },
    auth: { type: "credentials", clientId: made.client_id, clientSecret: made.client_secret },
    timeoutMs: 30_000,
  });
}

/** Longer than any operation takes, even on a busy host. */
const LIMIT_MS = 90_000;
const FIRST_PAUSE_MS = 50;

/** Waits until the check returns a value other than `undefined` or false, and returns that value. */
export async function until<T>(
  what: string,
  check: () => Promise<T | undefined | false> | T | undefined | false,
): Promise<T> {
  const endAt = Date.now() + LIMIT_MS;
  const startedAt = performance.now();
  for (;;) {
    const value = await check();
    if (value !== undefined && value !== false) return value;
    if (Date.now() > endAt) throw new Error(`not within ${LIMIT_MS} ms: ${what}`);
    await pauseAfter(performance.now() - startedAt, FIRST_PAUSE_MS);
  }
}
