/** Reads the cluster's present configuration, and its history. */

import { ApiError, type Change, type Client, ConnectionError, type History, type Peer } from "@arctic/agent/client";
import {
  type ClusterView,
  type Configuration,
  configurationOf,
  type HistoryReader,
} from "@arctic/agent/client/portable";
import { EXIT, Failure } from "../host/failure.ts";

/** `missing` names the lists that the caller may not read. They are empty, like those that the agent is too old for. */
export async function readCluster(client: Client): Promise<ClusterView & { readonly missing: readonly string[] }> {
  const missing: string[] = [];
  const list = <T>(what: string, reply: Promise<T[]>) =>
    reply.catch((error: unknown): T[] => {
      if (!(error instanceof ApiError && (error.code === "NOT_FOUND" || error.code === "FORBIDDEN"))) throw error;
      if (error.code === "FORBIDDEN") missing.push(what);
      return [];
    });
  const [peers, services, networks, rules, devices, failovers, access] = await Promise.all([
    client.allPeers(),
    list("services", client.allServices()),
    list("networks", client.allNetworks()),
    list("rules", client.allRules()),
    list("devices", client.allDevices()),
    unlessUnavailable(client.allFailovers()),
    unlessUnavailable(client.getAccess()),
  ]);
  return { peers, services, networks, rules, devices, failovers, access, missing: missing.sort() };
}

/** As {@link readCluster}, for a command whose result would be wrong without some of it. */
export async function readWholeCluster(client: Client): Promise<ClusterView> {
  const { missing, ...view } = await readCluster(client);
  if (missing.length === 0) return view;
  throw new Failure(EXIT.authentication, "FORBIDDEN", `${missingText(missing)}. Nothing was done.`, {
    next: "Ask an admin for a login with --role viewer or --role operator.",
  });
}

export function missingText(missing: readonly string[]): string {
  const scopes = [...new Set(missing.map((what) => (what === "services" ? "services.read" : "access.read")))];
  return `this login cannot read ${missing.join(", ")}, because it lacks ${scopes.join(" and ")}`;
}

export async function readConfiguration(client: Client): Promise<Configuration> {
  const [view, deviceDefaults] = await Promise.all([
    readWholeCluster(client),
    unlessUnavailable(client.getDeviceDefaults()),
  ]);
  return configurationOf({ ...view, deviceDefaults });
}

/** `undefined` if the agent is too old for the request, or if the caller lacks its scope. */
export async function unlessUnavailable<T>(reply: Promise<T>): Promise<T | undefined> {
  try {
    return await reply;
  } catch (error) {
    if (error instanceof ApiError && (error.code === "NOT_FOUND" || error.code === "FORBIDDEN")) return undefined;
    throw error;
  }
}

/** Reads the history from its newest change, until `isEnough` says so or it ends. */
export async function readHistory(client: Client, isEnough: (changes: readonly Change[]) => boolean): Promise<History> {
  const changes: Change[] = [];
  for (let cursor: string | undefined; ; ) {
    const page = await client.getHistory({ cursor, limit: cursor === undefined ? 100 : 1000 }).catch(explainOldAgent);
    changes.push(...page.changes);
    cursor = page.next_cursor;
    if (cursor === undefined || isEnough(changes)) return { ...page, changes };
  }
}

/** Asks other peers through the agent of this client. */
export function historyReader(client: Client): HistoryReader {
  return ({ id }) =>
    client
      .viaPeer(id)
      .getHistory({ limit: 1000 })
      .catch((error: unknown) => {
        if (error instanceof ApiError || error instanceof ConnectionError) return undefined;
        throw error;
      });
}

/** The record of a peer that left or was revoked is gone. The recent history may still have its name. */
export async function withFormerNames(client: Client, peers: readonly Peer[]): Promise<Peer[]> {
  const { changes = [] } = (await unlessUnavailable(client.getHistory({ limit: 1000 }))) ?? {};
  const nameOf = (id: string) => changes.find(({ subject_id }) => subject_id === id)?.before?.name;
  return peers.map((peer) => (peer.name === "" ? { ...peer, name: String(nameOf(peer.id) ?? "") } : peer));
}

function explainOldAgent(error: unknown): never {
  if (!(error instanceof ApiError && error.code === "NOT_FOUND")) throw error;
  throw new Failure(EXIT.general, "NO_HISTORY", "the answering peer is older than 0.3, and keeps no history.", {
    next: "Upgrade it, or ask another peer with --peer.",
  });
}
