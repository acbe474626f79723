import { type Config, type KnownCluster, type KnownPeer, withCluster, withMembers } from "./config.ts";
import { readConfig, requireWritable, writeConfig } from "./config-file.ts";

/**
 * Stores the clusters that `compose apply` creates, and finds the clusters of earlier runs. All files use the
 * configuration format, so `--config FILE` accepts a file from `--credentials-file`.
 */
export class CredentialStore {
  /** False if there is no file to save a secret in. */
  readonly canSave: boolean;
  readonly #readable: readonly string[];
  readonly #writable: readonly string[];

  constructor(configPath: string, writable: readonly string[]) {
    this.canSave = writable.length > 0;
    this.#readable = [...new Set([...writable, configPath])];
    this.#writable = writable;
  }

  /** Throws a Failure if one of the files cannot be written. */
  requireWritable(): void {
    this.#writable.forEach(requireWritable);
  }

  /** All configured clusters, the current one first. */
  clusters(): KnownCluster[] {
    return this.#readable.flatMap((path) => currentFirst(readConfig(path)));
  }

  /** Saves the cluster, and returns once it is on disk. */
  save(cluster: KnownCluster, current: "make_current" | "leave_current"): void {
    this.#update((config) => withCluster(config, cluster, current));
  }

  /** Saves the members of the cluster and makes it the current one. See `withMembers`. */
  saveMembers(cluster: KnownCluster, peers: readonly KnownPeer[]): void {
    this.#update((config) => withMembers(withCluster(config, cluster, "make_current"), cluster, peers));
  }

  #update(change: (config: Config) => Config): void {
    for (const path of this.#writable) {
      const config = readConfig(path);
      const next = change(config);
      if (JSON.stringify(next) !== JSON.stringify(config)) writeConfig(path, next);
    }
  }
}

function currentFirst({ clusters, current_cluster }: Config): KnownCluster[] {
  const all = Object.values(clusters);
  return [
    ...all.filter((cluster) => cluster.cluster_id === current_cluster),
    ...all.filter((cluster) => cluster.cluster_id !== current_cluster),
  ];
}
