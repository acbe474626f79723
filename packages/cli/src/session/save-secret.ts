import { type KnownClient, type KnownCluster, withCluster, withoutCluster } from "../config/config.ts";
import { readConfig, writeConfig } from "../config/config-file.ts";
import { EXIT, Failure, messageOf } from "../host/failure.ts";
import { knownPeerFrom } from "./save-peers.ts";
import type { Session } from "./session.ts";

/** A configured cluster without its client. */
export type ClusterEntry = Omit<KnownCluster, keyof KnownClient>;

/**
 * The configuration entry of the cluster. If it is not configured, it is made from the cluster's records. Call this
 * before the client changes, because the old one may lose access.
 */
export async function entryOf(session: Session): Promise<ClusterEntry> {
  if (session.cluster !== undefined) return session.cluster;
  const [{ cluster_id, customer_id, peer_id }, peers] = await Promise.all([
    session.client.getStatus(),
    session.client.allPeers(),
  ]);
  return { cluster_id, customer_id, default_peer: peer_id, peers: peers.flatMap(knownPeerFrom) };
}

/** Saves a cluster's new client and makes the cluster the current one. */
export function saveClient({ configPath }: Session, entry: ClusterEntry, client: KnownClient): void {
  const { client_id, client_secret } = client;
  orExplain(() => {
    // Another command may have changed the file meanwhile.
    const { license_operator: prepared, ...config } = readConfig(configPath);
    const cluster = { ...(config.clusters[entry.cluster_id] ?? entry), client_id, client_secret };
    const rest = prepared === undefined || prepared.client_id === client_id ? {} : { license_operator: prepared };
    writeConfig(configPath, withCluster({ ...config, ...rest }, cluster, "make_current"));
  });
}

/** Replaces the configured cluster. Its id may change. */
export function replaceCluster(session: Session, change: (cluster: KnownCluster) => KnownCluster): void {
  const { cluster, configPath } = session;
  if (cluster === undefined) throw new Error("a session without a cluster has nothing to save");
  orExplain(() => {
    // Another command may have changed the file meanwhile.
    const config = readConfig(configPath);
    const next = change(config.clusters[cluster.cluster_id] ?? cluster);
    const isCurrent = config.current_cluster === cluster.cluster_id;
    const rest = next.cluster_id === cluster.cluster_id ? config : withoutCluster(config, cluster.cluster_id);
    writeConfig(configPath, withCluster(rest, next, isCurrent ? "make_current" : "leave_current"));
  });
}

function orExplain(write: () => void): void {
  try {
    write();
  } catch (error) {
    throw new Failure(
      EXIT.configuration,
      "SECRET_NOT_SAVED",
      `the cluster has a new secret, but it could not be saved: ${messageOf(error)}`,
      {
        next: "Correct the file and run the command again. If the old secret no longer works, recover the cluster: arctic license operator-key --help",
      },
    );
  }
}
