/** Reads the cluster's current configuration and its history. */

import { ApiError, type Change, type Client, ConnectionError, type History, type Peer } from "@arctic/client";
import type { ClusterView, Configuration, HistoryReader } from "@arctic/controlplane";
import { withMembers } from "@arctic/controlplane";
import { type ObservedAccess, observedState, readPolicy, unlessForbidden } from "../access/observe.ts";
import { EXIT, Failure } from "../host/failure.ts";

interface Cluster extends ClusterView {
  readonly policy: ObservedAccess | undefined;
}

/**
 * Reads the cluster's lists. A list is empty if the caller may not read it, and `missing` names those lists.
 */
export async function readCluster(client: Client): Promise<Cluster & { readonly missing: readonly string[] }> {
  const missing: string[] = [];
  const [peers, services = [], policy, access] = await Promise.all([
    client.allPeers(),
    unlessForbidden(client.allServices(), () => missing.push("services")),
    unlessForbidden(readPolicy(client), () => missing.push("devices", "networks", "rules")),
    client.getAccess(),
  ]);
  const lists = { networks: [], rules: [], devices: [], ...policy };
  return { ...lists, peers, services, policy, access, missing: missing.sort() };
}

/**
 * Like {@link readCluster}, but throws a Failure if the caller may not read a list. Use it if a partial view would give
 * a wrong result.
 */
export async function readWholeCluster(client: Client): Promise<Cluster> {
  const { missing, ...view } = await readCluster(client);
  if (missing.length === 0) return view;
  throw new Failure(EXIT.authentication, "FORBIDDEN", `${missingText(missing)}. Nothing was done.`, {
    next: "Ask an admin for a credential with --role viewer or --role operator.",
  });
}

export function missingText(missing: readonly string[]): string {
  const scopes = [...new Set(missing.map((what) => (what === "services" ? "services.read" : "access.read")))];
  return `this credential cannot read ${missing.join(", ")}, because it lacks ${scopes.join(" and ")}`;
}

export async function readConfiguration(client: Client): Promise<Configuration> {
  const cluster = await readWholeCluster(client);
  return withMembers(observedState(cluster.policy), cluster);
}

/** Reads the history from the newest change backwards, until `isEnough` returns true or the history ends. */
export async function readHistory(
  client: Client,
  isEnough: (changes: readonly Change[]) => boolean,
  query: { readonly enrolled?: "true" } = {},
): Promise<History> {
  const changes: Change[] = [];
  for (let cursor: string | undefined; ;) {
    const page = await client.getHistory({ ...query, cursor, limit: cursor === undefined ? 100 : 1000 });
    changes.push(...page.changes);
    cursor = page.next_cursor;
    if (cursor === undefined || isEnough(changes)) return { ...page, changes };
  }
}

/** Like {@link readHistory}, but includes what people have enrolled. */
export function readHistoryWithEnrolments(
  client: Client,
  isEnough: (changes: readonly Change[]) => boolean,
): Promise<History> {
  return readHistory(client, isEnough, { enrolled: "true" });
}

/** Returns a reader that fetches other peers' histories through this client's agent. */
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

/**
 * Fills in the names of peers that left or were revoked. Their records are gone, but the recent history may still have
 * the names.
 */
export async function withFormerNames(client: Client, peers: readonly Peer[]): Promise<Peer[]> {
  const { changes = [] } = (await unlessForbidden(client.getHistory({ limit: 1000 }))) ?? {};
  const nameOf = (id: string) => changes.find(({ subject_id }) => subject_id === id)?.before?.name;
  return peers.map((peer) => (peer.name === "" ? { ...peer, name: String(nameOf(peer.id) ?? "") } : peer));
}
