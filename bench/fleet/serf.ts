/** Measures serf's agents on loopback, with their default profile and an encryption key. Their logs show each event. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { on } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { createInterface, type Interface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { median } from "../support/report.ts";

interface Agent {
  readonly process: ChildProcess;
  readonly lines: Interface;
  readonly address: string;
  readonly rpcAddress: string;
}

export interface Timings {
  readonly spreadMs: number;
  readonly noticeMs: number;
}

/** Sends `writes` events, and then kills the last agent. */
export async function measureSerf(size: number, writes: number): Promise<Timings> {
  const key = randomBytes(32).toString("base64");
  const agents: Agent[] = [];
  try {
    while (agents.length < size) agents.push(await startAgent(`n${agents.length}`, key, agents[0]));
    await sleep(3_000);
    const times: number[] = [];
    for (let at = 0; at < writes; at += 1) {
      const arrivals = Promise.all(agents.map((agent) => timeOf(agent, `user-event: write-${at}.`)));
      await promisify(execFile)("serf", [
        "event",
        `-rpc-addr=${agents[0]?.rpcAddress}`,
        "-coalesce=false",
        `write-${at}.`,
      ]);
      // The sender's own line marks the start, so that the command's start does not count.
      const [sentAt = 0, ...others] = await arrivals;
      times.push(Math.max(...others) - sentAt);
      await sleep(500);
    }
    const notices = Promise.all(agents.slice(0, -1).map((agent) => timeOf(agent, `EventMemberFailed: n${size - 1} `)));
    const killedAt = performance.now();
    agents.at(-1)?.process.kill("SIGKILL");
    return { spreadMs: median(times), noticeMs: Math.max(...(await notices)) - killedAt };
  } finally {
    for (const agent of agents) agent.process.kill("SIGKILL");
  }
}

async function startAgent(name: string, key: string, seed: Agent | undefined): Promise<Agent> {
  const address = await freeAddress();
  const rpcAddress = await freeAddress();
  const flags = [`-node=${name}`, `-bind=${address}`, `-rpc-addr=${rpcAddress}`, `-encrypt=${key}`];
  const child = spawn("serf", ["agent", ...flags, ...(seed ? [`-join=${seed.address}`] : [])]);
  const agent = { process: child, lines: createInterface({ input: child.stdout }), address, rpcAddress };
  await timeOf(agent, "Log data will now stream");
  return agent;
}

async function timeOf({ lines }: Agent, text: string): Promise<number> {
  for await (const [line] of on(lines, "line", { signal: AbortSignal.timeout(60_000) })) if (line.includes(text)) break;
  return performance.now();
}

async function freeAddress(): Promise<string> {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  await new Promise((resolve) => server.close(resolve));
  return `127.0.0.1:${port}`;
}
