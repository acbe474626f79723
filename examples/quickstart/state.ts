import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import type { Arctic } from "./cluster.ts";

/** The part of the CLI's JSON output that the quickstart reads. The agent's schemas define the full output. */
export type ClusterStatus = {
  converged: boolean;
  hashes: Record<string, string>;
  totals: { members: number; connected: number; services: number };
  differences: { peer_id: string; reason: string }[];
};

export type Service = {
  id: string;
  name: string;
  local_role: string;
  state: string;
  reason?: string;
};

/**
 * Waits until every named host reports that the cluster has converged. Runs `arctic cluster sync`, since heartbeats
 * are a minute apart. After `withinMs`, throws an error that lists the remaining differences.
 */
export async function waitUntilConverged(arctic: Arctic, hosts: readonly string[], withinMs: number): Promise<void> {
  await poll(withinMs, async () => {
    await Promise.all(hosts.map((host) => arctic.json("cluster", "sync", "--peer", host)));
    const problems = (await Promise.all(hosts.map((host) => differencesAt(arctic, host, hosts.length)))).flat();
    return problems.length === 0 ? undefined : problems.join("; ");
  });
}

/**
 * Returns the output of `arctic cluster status` for a converged cluster. A gateway may publish a report at any time, so
 * the output counts only if no record has changed meanwhile. After `withinMs`, throws an error.
 */
export async function settledStatus(arctic: Arctic, withinMs: number): Promise<string> {
  const read = async () => (await arctic.json("cluster", "status")) as ClusterStatus;
  let output = "";
  await poll(withinMs, async () => {
    await arctic.json("cluster", "sync");
    const before = await read();
    if (!before.converged) return "the cluster has not converged";
    output = (await arctic.finish("cluster", "status")).stdout;
    const after = await read();
    return after.converged && isDeepStrictEqual(before.hashes, after.hashes) ? undefined : "its records keep changing";
  });
  return output;
}

async function differencesAt(arctic: Arctic, host: string, members: number): Promise<string[]> {
  const { converged, totals, differences } = (await arctic.json("cluster", "status", "--peer", host)) as ClusterStatus;
  if (converged && totals.members === members) return [];
  const reasons = differences.map(({ peer_id, reason }) => `of ${peer_id}: ${reason}`);
  return [`${host} knows ${totals.members} members`, ...reasons.map((reason) => `${host} says ${reason}`)];
}

export async function servicesAt(arctic: Arctic, host: string): Promise<Service[]> {
  const listed = (await arctic.json("services", "list", "--peer", host)) as Service[] | { services: Service[] };
  return Array.isArray(listed) ? listed : listed.services;
}

/**
 * Calls `ask` until it returns undefined. After `withinMs`, throws an error with the last text that `ask` returned.
 */
export async function poll(withinMs: number, ask: () => Promise<string | undefined>): Promise<void> {
  const deadlineAt = Date.now() + withinMs;
  for (;;) {
    const problem = await ask();
    if (problem === undefined) return;
    if (Date.now() > deadlineAt) throw new Error(`not within ${withinMs / 1000} s: ${problem}`);
    await sleep(250);
  }
}
