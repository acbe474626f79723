import {
  ApiError,
  type Client,
  type ClientAuth,
  type ClientOptions,
  type ClusterIdentity,
  createClient,
  firstListening,
  parseEndpoint,
  type Trust,
} from "@arctic/client";
import { createBatch } from "@arctic/client/internal";
import type { PeerId } from "@arctic/core";
import { fingerprintsOf, type KnownCluster } from "../config/config.ts";

/** The API clients of the running command. */
const clients: Client[] = [];
let batch: string | undefined;

/** Groups all changes of the running command into one history entry. */
export function beginBatch(command: string): void {
  batch = createBatch(command);
}

/** Opens a client of the API. `ClusterCommand` closes it when the command ends. */
export function openClient({
  trust,
  ...options
}: Omit<ClientOptions, "trust"> & { readonly trust: Trust | undefined }): Client {
  const client = createClient({ ...options, batch, ...(trust && { trust }) });
  clients.push(client);
  return client;
}

export function closeClients(): void {
  for (const client of clients.splice(0)) client.close();
}

/**
 * Throws ConnectionError unless the agent answers in time. A dead host or a host behind NAT never answers. See
 * `firstListening`.
 */
export async function requireListening(endpoint: string, timeoutMs: number, acceptTimeoutMs?: number): Promise<void> {
  const outcome = await firstListening([parseEndpoint(endpoint)], timeoutMs, acceptTimeoutMs);
  if (Array.isArray(outcome)) throw outcome[0];
}

/** Accepts the certificates with these SHA-256 fingerprints. */
export function pinned(...sha256: string[]): Trust {
  return { type: "fingerprints", sha256 };
}

/** Accepts the certificates of the cluster's configured peers. */
export function trustOfCluster(cluster: KnownCluster): Trust {
  return pinned(...fingerprintsOf(cluster));
}

export function credentialsOf(cluster: KnownCluster): ClientAuth {
  return { type: "credentials", clientId: cluster.client_id, clientSecret: cluster.client_secret };
}

/** Returns the agent's identity, or `undefined` if the host is not bootstrapped. */
export async function identityOf(client: Client): Promise<ClusterIdentity | undefined> {
  try {
    return await client.getIdentity();
  } catch (error) {
    if (error instanceof ApiError && error.code === "NOT_BOOTSTRAPPED") return undefined;
    throw error;
  }
}

/**
 * Returns a client whose calls all reach this peer, even through a load balancer. Only signed requests are relayed, so
 * a client with a token is returned unchanged.
 */
export function boundTo(
  peerId: PeerId,
  { client, auth }: { readonly client: Client; readonly auth: ClientAuth },
): Client {
  return auth.type === "credentials" ? client.viaPeer(peerId) : client;
}
