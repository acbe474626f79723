import * as nodeCrypto from "node:crypto";
import { type Crypto, cryptoFromNode } from "@arctic/core";
import { testConfig } from "@arctic/testkit/agents/agents.ts";
import { type Clock, systemClock } from "../../packages/agent/src/base/host/clock.ts";
import type * as AgentPackage from "../../packages/agent/src/index.ts";
import { answerCommands } from "./commands.ts";

/**
 * A process that runs the real agents of several branches. Their data planes run in another process, as on a real
 * host.
 */

export interface StartAgents {
  readonly numbers: readonly number[];
  readonly address: string;
  readonly folder: string;
  readonly rootsPath: string;
  /** The built checkout whose agents run. */
  readonly checkout: string;
}

export interface StartedBranch {
  readonly number: number;
  readonly address: string;
  readonly fingerprint: string;
}

/**
 * Every agent verifies every record. The agents in one process share the results, which saves CPU time for the hub.
 */
function sharingResults(crypto: Crypto): Crypto {
  const resultByCheck = new Map<string, boolean>();
  const verify: Crypto["verify"] = (key, message, signature) => {
    const check = nodeCrypto.hash("sha256", Buffer.concat([key, signature, message]));
    const result = resultByCheck.get(check) ?? crypto.verify(key, message, signature);
    resultByCheck.set(check, result);
    return result;
  };
  return { ...crypto, verify };
}

const crypto = sharingResults(cryptoFromNode(nodeCrypto));

/**
 * Hundreds of agents on a few CPUs answer each other's pings too late, and then spend those CPUs on reconnecting. The
 * branches' timers therefore run slower by this factor. The hub's agent and all data planes run in real time.
 */
const SLOWER = 8;
const clock: Clock = {
  now: systemClock.now,
  elapsedMs: () => systemClock.elapsedMs() / SLOWER,
  after: (delayMs, callback) => systemClock.after(delayMs * SLOWER, callback),
  every: (intervalMs, callback) => systemClock.every(intervalMs * SLOWER, callback),
};

async function start(
  number: number,
  { address: host, folder, rootsPath, checkout }: StartAgents,
): Promise<StartedBranch> {
  const { createAgent }: typeof AgentPackage = await import(`${checkout}/packages/agent/dist/index.js`);
  const config = testConfig(rootsPath, {
    apiHost: host,
    apiPort: 10_000 + number,
    heartbeatEveryMs: 60_000 / SLOWER,
    isBootstrapOpen: true,
    logLevel: "error",
    dataplaneSocket: `${folder}/branch${number}/control.sock`,
  });
  const agent = createAgent(config, { crypto, clock, writeLog: () => {} });
  await agent.start();
  return { number, address: `${host}:${config.apiPort}`, fingerprint: agent.status().tlsFingerprint ?? "" };
}

await answerCommands(async (command: StartAgents) => {
  const started: StartedBranch[] = [];
  for (const number of command.numbers) started.push(await start(number, command));
  return started;
});
