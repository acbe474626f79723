/** Starts and calls the processes of member.mjs. */
import { type ChildProcess, fork } from "node:child_process";
import { on } from "node:events";
import { join } from "node:path";

const LIMIT_MS = 120_000;

export interface Member {
  readonly process: ChildProcess;
  readonly address: string;
  readonly key: string | undefined;
  readonly startCpuMs: number;
}

export async function startMember(settings: object): Promise<Member> {
  const env = { ...process.env, MEMBER: JSON.stringify(settings) };
  const child = fork(join(import.meta.dirname, "member.mjs"), { env, execArgv: [] });
  const { address, key, cpuMs } = await nextEvent<{ address: string; key?: string; cpuMs: number }>(child, "ready");
  return { process: child, address, key, startCpuMs: cpuMs };
}

export async function nextEvent<T>(child: ChildProcess, wanted: string): Promise<T> {
  for await (const [{ event, value }] of on(child, "message", { signal: AbortSignal.timeout(LIMIT_MS) }))
    if (event === wanted) return value;
  throw new Error(`a member has ended before the event ${wanted}`);
}

export function call<T>(member: Member, method: string, argument?: number): Promise<T> {
  const answer = nextEvent<T>(member.process, "answer");
  member.process.send([method, argument]);
  return answer;
}

/** Returns the CPU time that all members spend on a job. */
export async function cpuMsOf(members: readonly Member[], job: () => Promise<unknown>): Promise<number> {
  const total = async () => {
    const times = await Promise.all(members.map((member) => call<number>(member, "cpuMs")));
    return times.reduce((sum, time) => sum + time);
  };
  const before = await total();
  await job();
  return (await total()) - before;
}

/** Lets the first member write. Returns the time until all others have the writes. */
export async function spreadMs(
  [writer, ...readers]: readonly Member[],
  method: string,
  writes: number,
): Promise<number> {
  await Promise.all(readers.map((reader) => call(reader, "expect", writes)));
  const arrivals = Promise.all(readers.map((reader) => nextEvent(reader.process, "received")));
  const startedAt = performance.now();
  const written = call(writer as Member, method, writes);
  await arrivals;
  const elapsedMs = performance.now() - startedAt;
  await written;
  return elapsedMs;
}
