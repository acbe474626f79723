import { setTimeout as sleep } from "node:timers/promises";
import type { Arctic } from "./cluster.ts";

/** The part of the CLI's JSON output that the quickstart reads. The agent's schemas define the full output. */
export type ClusterStatus = {
  converged: boolean;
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

/** Waits until the first host finds the cluster converged twice in a row. */
export async function waitUntilSettled(arctic: Arctic, withinMs: number): Promise<void> {
  const isConverged = async () => ((await arctic.json("cluster", "status")) as ClusterStatus).converged;
  await poll(withinMs, async () => {
    await arctic.json("cluster", "sync");
    return (await isConverged()) && (await isConverged()) ? undefined : "the cluster has not converged";
  });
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
