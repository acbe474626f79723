import { parentPort, workerData } from "node:worker_threads";
import type { Bootstrapped } from "@arctic/client";
import type { License, Notice } from "@arctic/core";
import { bootstrapped, startTestAgent, type TestAgent } from "@arctic/testkit/agents/agents.ts";

/** The data that a thread starts with. */
export interface Part {
  readonly size: number;
  /** The index of this thread's first agent among all agents. */
  readonly firstNumber: number;
  readonly rootsPath: string;
  readonly license: License;
}

export interface Started {
  readonly addresses: readonly string[];
  /** Address and secret of the first agent. */
  readonly made: Bootstrapped;
}

export type Command =
  | { readonly type: "renew" }
  | { readonly type: "progress"; readonly links: number; readonly records: number }
  | { readonly type: "stop" };

export interface Progress {
  /** True if each agent of this thread has enough links and records. */
  readonly isComplete: boolean;
  /**
   * The times at which agents stored the services that arrived since the last call, in milliseconds since the epoch.
   */
  readonly servicesAt: readonly number[];
}

/** One agent, and the state collected from its notices. */
interface Member {
  peerId: string;
  readonly links: Set<string>;
  readonly keys: Set<string>;
}

const { size, firstNumber, rootsPath, license } = workerData as Part;
let agents: TestAgent[] = [];
let members: Member[] = [];
let servicesAt: number[] = [];

async function startOne(number: number): Promise<Bootstrapped> {
  const member = { peerId: "", links: new Set<string>(), keys: new Set<string>() };
  const agent = await startTestAgent(
    rootsPath,
    { heartbeatEveryMs: 60_000, logLevel: "error" },
    { writeLog: () => undefined, onNotice: (notice) => noticed(member, notice) },
  );
  agents.push(agent);
  members.push(member);
  const made = await bootstrapped(agent, license, `host ${number}`);
  member.peerId = made.peer_id;
  return made;
}

function noticed({ peerId, links, keys }: Member, notice: Notice): void {
  if (notice.type === "peer_linked") links.add(notice.link);
  if (notice.type === "peer_unlinked") links.delete(notice.link);
  if (notice.type !== "applied") return;
  for (const { kind, owner, id } of notice.records) {
    if (kind === "service") servicesAt.push(performance.timeOrigin + performance.now());
    else if (id !== peerId && kind !== "credential") keys.add(`${kind} ${owner} ${id}`);
  }
}

function progress({ links, records }: Extract<Command, { type: "progress" }>): Progress {
  const isComplete = members.every((member) => member.keys.size >= records && member.links.size >= links);
  const since = servicesAt;
  servicesAt = [];
  return { isComplete, servicesAt: since };
}

async function startAll(): Promise<Started> {
  const made = await startOne(firstNumber);
  for (let number = firstNumber + 1; number < firstNumber + size; number += 1) await startOne(number);
  return { addresses: agents.map((agent) => agent.address()), made };
}

async function removeAll(): Promise<void> {
  for (const agent of agents) await agent.remove();
  [agents, members, servicesAt] = [[], [], []];
}

parentPort?.on("message", async (command: Command) => {
  switch (command.type) {
    case "progress":
      parentPort?.postMessage(progress(command));
      return;
    case "renew":
      await removeAll();
      parentPort?.postMessage(await startAll());
      return;
    case "stop":
      await removeAll();
      parentPort?.close();
  }
});
parentPort?.postMessage(await startAll());
