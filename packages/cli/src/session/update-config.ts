import type { Peer } from "@arctic/client";
import { isAgent } from "@arctic/controlplane";
import { messageOf } from "@arctic/core/internal/base";
import {
  type Config,
  type KnownClient,
  type KnownCluster,
  type KnownPeer,
  withCluster,
  withMembers,
  withoutCluster,
} from "../config/config.ts";
import { readConfig, writeConfig } from "../config/config-file.ts";
import { EXIT, Failure } from "../host/failure.ts";
import { say } from "../view/output.ts";
import { clientSecretText, rescueSecret } from "../view/rescue-secret.ts";
import type { ClusterSession } from "./session.ts";

/**
 * Saves the endpoints and certificates of all peers in the configuration, so that any peer can be called if the default
 * peer is down. Prints a warning if the file cannot be written.
 */
export function savePeers(session: ClusterSession, peers: readonly Peer[]): void {
  if (session.cluster === undefined) return;
  const members = peers.flatMap(knownPeerFrom);
  if (isSame(withMembers(session.config, session.cluster, members), session.config)) return;
  try {
    // Read the file again, because another command may have changed it.
    const config = readConfig(session.configPath);
    const cluster = config.clusters[session.cluster.cluster_id];
    if (cluster === undefined) return;
    const next = withMembers(config, cluster, members);
    writeConfig(session.configPath, next);
    for (const line of removedClusterLines(config, next)) say(line);
  } catch (error) {
    say(`Warning: the configuration was not updated: ${messageOf(error)}`);
  }
}

/** One line for each cluster that was removed because its last peer joined another cluster. */
function removedClusterLines(before: Config, after: Config): string[] {
  const removed = Object.values(before.clusters).filter(({ cluster_id }) => !Object.hasOwn(after.clusters, cluster_id));
  return removed.map(({ cluster_id, peers }) => {
    const [peer] = peers;
    const now = Object.values(after.clusters).find((one) => one.peers.some(({ peer_id }) => peer_id === peer?.peer_id));
    return `${peer?.name} joined ${now?.name ?? now?.cluster_id}. Removed its previous cluster ${cluster_id} from the configuration.`;
  });
}

function isSame(a: Config, b: Config): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

/** The configuration entry of a peer. Empty if the peer has left or its certificate is not known yet. */
export function knownPeerFrom(peer: Peer): KnownPeer[] {
  if (peer.tls_fingerprint === undefined || !isAgent(peer)) return [];
  const endpoints = peer.address === undefined ? peer.addresses : [peer.address, ...peer.addresses];
  return [
    {
      peer_id: peer.id,
      name: peer.name,
      endpoints: [...new Set(endpoints)],
      tls_fingerprint: peer.tls_fingerprint,
      ...(peer.public_key === undefined ? {} : { public_key: peer.public_key }),
    },
  ];
}

/** A configured cluster without its credential. */
export type ClusterEntry = Omit<KnownCluster, keyof KnownClient>;

/**
 * Returns the cluster's configuration entry. If the cluster is not configured, builds the entry from its records. Call
 * this before the credential changes, because the old credential may lose access.
 */
export async function configEntryOf(session: ClusterSession): Promise<ClusterEntry> {
  if (session.cluster !== undefined) return session.cluster;
  const [{ cluster_id, customer_id, peer_id }, peers] = await Promise.all([
    session.client.getStatus(),
    session.client.allPeers(),
  ]);
  // The announced addresses may not work from here, as on a cloud instance that does not reach its own public address.
  const used = URL.parse(session.client.currentEndpoint())?.host ?? [];
  const withUsed = (one: KnownPeer): KnownPeer =>
    one.peer_id === peer_id ? { ...one, endpoints: [...new Set([used, one.endpoints].flat())] } : one;
  return { cluster_id, customer_id, default_peer: peer_id, peers: peers.flatMap(knownPeerFrom).map(withUsed) };
}

/** Saves a cluster's new credential and makes the cluster current. */
export function saveClient(
  { configPath }: Pick<ClusterSession, "configPath">,
  entry: ClusterEntry,
  client: KnownClient,
): void {
  const { client_id, client_secret } = client;
  saveSecret(client, () => {
    // Read the file again, because another command may have changed it.
    const { license_operator: prepared, ...config } = readConfig(configPath);
    const cluster = { ...(config.clusters[entry.cluster_id] ?? entry), client_id, client_secret };
    const rest = prepared === undefined || prepared.client_id === client_id ? {} : { license_operator: prepared };
    writeConfig(configPath, withCluster({ ...config, ...rest }, cluster, "make_current"));
  });
}

/** Replaces the configured cluster. Its id may change. */
export function replaceCluster(session: ClusterSession, change: (cluster: KnownCluster) => KnownCluster): void {
  const { cluster, configPath } = session;
  if (cluster === undefined) throw new Error("a session without a cluster has nothing to save");
  saveSecret(change(cluster), () => {
    // Read the file again, because another command may have changed it.
    const config = readConfig(configPath);
    const next = change(config.clusters[cluster.cluster_id] ?? cluster);
    const isCurrent = config.current_cluster === cluster.cluster_id;
    const rest = next.cluster_id === cluster.cluster_id ? config : withoutCluster(config, cluster.cluster_id);
    writeConfig(configPath, withCluster(rest, next, isCurrent ? "make_current" : "leave_current"));
  });
}

function saveSecret(client: KnownClient, write: () => void): void {
  try {
    write();
  } catch (error) {
    throw new Failure(
      EXIT.configuration,
      "SECRET_NOT_SAVED",
      `the cluster has a new secret, but it could not be saved: ${messageOf(error)}`,
      {
        next: `${rescueSecret(clientSecretText(client))} Correct the configuration, and copy the secret into it.`,
      },
    );
  }
}
