import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import type { License, PeerId } from "@arctic/core";
import { createClient } from "../../packages/agent/src/api/client/index.ts";
import { createAgent } from "../../packages/agent/src/index.ts";
import { testConfig } from "../../packages/agent/test/helpers/agents.ts";
import { type BranchDataplane, startBranchDataplane } from "./branch-dataplane.ts";

/** A process with several branches. Each has a real agent. It reads one command in a line of JSON, and answers with one. */

export type Command =
  | ({ readonly type: "start"; readonly numbers: readonly number[]; readonly address: string } & Cluster)
  /** Waits until every branch has had an answer by TCP and by UDP. Returns how many have not. */
  | { readonly type: "reach"; readonly limitMs: number }
  /** Every branch sends a request by TCP and one by UDP each second. Returns their times; `null` for a failed one. */
  | { readonly type: "requests"; readonly seconds: number };

interface Cluster {
  readonly folder: string;
  readonly rootsPath: string;
  readonly license: License;
}

export interface StartedBranch {
  readonly number: number;
  readonly peerId: PeerId;
  readonly address: string;
}

const REQUEST_LIMIT_MS = 5000;
const RETRY_MS = 500;
const branches: BranchDataplane[] = [];

async function start(number: number, host: string, { folder, rootsPath, license }: Cluster): Promise<StartedBranch> {
  branches.push(await startBranchDataplane(number, `${folder}/branch${number}`));
  const config = testConfig(rootsPath, {
    ...{ apiHost: host, apiPort: 10_000 + number, heartbeatEveryMs: 60_000, logLevel: "error" },
    dataplaneSocket: `${folder}/branch${number}/control.sock`,
  });
  const agent = createAgent(config, { writeLog: () => {} });
  await agent.start();
  const address = `${host}:${config.apiPort}`;
  const trust = { type: "fingerprints", sha256: [agent.status().tlsFingerprint ?? ""] } as const;
  const client = createClient({ endpoints: [`https://${address}`], trust, timeoutMs: 120_000 });
  const made = await client.bootstrap({ license, name: `branch${number}`, addresses: [address], accept_anybody: true });
  client.close();
  return { number, peerId: made.peer_id, address };
}

const asksOf = (branch: BranchDataplane) => [branch.askByTcp, branch.askByUdp];

async function isReached(ask: BranchDataplane["askByTcp"], limitMs: number): Promise<boolean> {
  let hasAnswer = false;
  for (const endsAt = performance.now() + limitMs; !hasAnswer && performance.now() < endsAt; await sleep(RETRY_MS))
    void ask(REQUEST_LIMIT_MS).then((isAnswered) => {
      hasAnswer ||= isAnswered;
    });
  return hasAnswer;
}

function requests(ask: BranchDataplane["askByTcp"], seconds: number): Promise<number | null>[] {
  const offsetMs = Math.random() * 1000;
  return Array.from({ length: seconds }, async (_, second) => {
    await sleep(offsetMs + second * 1000);
    const startedAt = performance.now();
    return (await ask(REQUEST_LIMIT_MS)) ? performance.now() - startedAt : null;
  });
}

async function perform(command: Command): Promise<unknown> {
  switch (command.type) {
    case "start": {
      const started: StartedBranch[] = [];
      for (const number of command.numbers) started.push(await start(number, command.address, command));
      return started;
    }
    case "reach": {
      const reach = (branch: BranchDataplane) =>
        Promise.all(asksOf(branch).map((ask) => isReached(ask, command.limitMs)));
      return (await Promise.all(branches.map(reach))).filter((both) => both.includes(false)).length;
    }
    case "requests":
      return Promise.all(branches.flatMap(asksOf).flatMap((ask) => requests(ask, command.seconds)));
  }
}

for await (const line of createInterface({ input: process.stdin }))
  process.stdout.write(`${JSON.stringify(await perform(JSON.parse(line)))}\n`);
process.exit(0);
