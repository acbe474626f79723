import { configFailure } from "../host/failure.ts";
/** A peer in the configuration. */
export interface KnownPeer {
  readonly peer_id: string;
  readonly name: string;
  /** `host:port` or a URL, in the order to try. */
  readonly endpoints: readonly string[];
  /** SHA-256 of its certificate, lower-case hex. */
  readonly tls_fingerprint: string;
  /** Ed25519, base64url. */
  readonly public_key?: string;
}

/** A credential for a cluster. Its key is derived from the secret. */
export interface KnownClient {
  readonly client_id: string;
  readonly client_secret: string;
}

/** A cluster in the configuration, with its credential. */
export interface KnownCluster extends KnownClient {
  readonly cluster_id: string;
  readonly customer_id: string;
  readonly name?: string;
  /** The public key of the root that signs the cluster's licenses, if the CLI created that root. */
  readonly license_root?: string;
  /** The id of the peer in `peers` whose endpoints are tried first. */
  readonly default_peer?: string;
  readonly peers: readonly KnownPeer[];
}

export interface Preferences {
  readonly output_format?: "table" | "json" | "yaml" | undefined;
  /** The timeout for each request, in seconds. */
  readonly timeout?: number | undefined;
  /** Seconds until the names for completion are fetched again. */
  readonly cache_ttl?: number | undefined;
  readonly color?: "auto" | "never" | undefined;
}

/** The configuration file. */
export interface Config {
  readonly current_cluster?: string;
  readonly clusters: Readonly<Record<string, KnownCluster>>;
  /** An unused operator key. It becomes a cluster's credential when a license that names it is installed. */
  readonly license_operator?: KnownClient;
  readonly preferences: Preferences;
}

export const EMPTY_CONFIG: Config = { clusters: {}, preferences: {} };

export const DEFAULT_TIMEOUT_SECONDS = 30;
export const DEFAULT_CACHE_TTL_SECONDS = 3600;

/** Adds the cluster, or replaces the cluster with the same id. */
export function withCluster(config: Config, cluster: KnownCluster, current: "make_current" | "leave_current"): Config {
  return {
    ...config,
    ...(current === "make_current" ? { current_cluster: cluster.cluster_id } : {}),
    clusters: { ...config.clusters, [cluster.cluster_id]: cluster },
  };
}

/** Removes the cluster. If it was the current one, there is no current cluster afterwards. */
export function withoutCluster(config: Config, clusterId: string): Config {
  const { [clusterId]: _removed, ...clusters } = config.clusters;
  const { current_cluster, ...rest } = config;
  return { ...rest, ...(current_cluster === clusterId ? {} : { current_cluster }), clusters };
}

/** Updates the peers from the cluster's records. Known endpoints are kept. */
export function withPeers(cluster: KnownCluster, peers: readonly KnownPeer[]): KnownCluster {
  const known = new Map(cluster.peers.map((peer) => [peer.peer_id, peer]));
  return {
    ...cluster,
    peers: peers.map((peer) => {
      const old = known.get(peer.peer_id);
      // Try endpoints that worked before ahead of the announced endpoints.
      const endpoints = [...new Set([...(old?.endpoints ?? []), ...peer.endpoints])].slice(0, 16);
      return { ...old, ...peer, endpoints };
    }),
  };
}

/**
 * Updates the cluster's peers. A peer belongs to one cluster only, so it is removed from the others. A cluster without
 * peers is removed.
 */
export function withMembers(config: Config, cluster: KnownCluster, peers: readonly KnownPeer[]): Config {
  const members = new Set(peers.map(({ peer_id }) => peer_id));
  const others = Object.values(config.clusters).filter(({ cluster_id }) => cluster_id !== cluster.cluster_id);
  let next = withCluster(config, withPeers(cluster, peers), "leave_current");
  for (const other of others) {
    const moved = other.peers.filter(({ peer_id }) => members.has(peer_id));
    if (moved.length === 0) continue;
    const isCurrent = next.current_cluster === other.cluster_id;
    const rest = moved.reduce((left, { peer_id }) => withoutPeer(left, peer_id), other);
    if (rest.peers.length > 0) next = withCluster(next, rest, "leave_current");
    else
      next = {
        ...withoutCluster(next, other.cluster_id),
        ...(isCurrent ? { current_cluster: cluster.cluster_id } : {}),
      };
  }
  return next;
}

export function withoutPeer(cluster: KnownCluster, peerId: string): KnownCluster {
  const { default_peer, ...rest } = cluster;
  return {
    ...rest,
    ...(default_peer === peerId ? {} : { default_peer }),
    peers: cluster.peers.filter((peer) => peer.peer_id !== peerId),
  };
}

/** Returns all endpoints of the cluster, starting with the default peer's. */
export function endpointsOf(cluster: KnownCluster): string[] {
  const first = cluster.peers.filter((peer) => peer.peer_id === cluster.default_peer);
  const rest = cluster.peers.filter((peer) => peer.peer_id !== cluster.default_peer);
  return [...new Set([...first, ...rest].flatMap((peer) => peer.endpoints))];
}

/** Returns the cluster that has a peer with this endpoint. If several clusters match, the last one wins. */
export function clusterAt(config: Config, endpoint: string): { cluster: KnownCluster; peer: KnownPeer } | undefined {
  const wanted = hostPortOf(endpoint);
  return Object.values(config.clusters)
    .flatMap((cluster) => cluster.peers.map((peer) => ({ cluster, peer })))
    .findLast(({ peer }) => peer.endpoints.some((known) => hostPortOf(known) === wanted));
}

/** Returns the endpoint in lower case, without `https://` or a trailing slash. */
function hostPortOf(endpoint: string): string {
  return endpoint
    .replace(/^https:\/\//, "")
    .replace(/\/$/, "")
    .toLowerCase();
}

export function fingerprintsOf(cluster: KnownCluster): string[] {
  return [...new Set(cluster.peers.map((peer) => peer.tls_fingerprint))];
}

/** The configuration without its secrets. */
export function hideSecrets(config: Config): Config {
  const clusters = Object.entries(config.clusters).map(([id, cluster]) => [id, { ...cluster, client_secret: HIDDEN }]);
  const { license_operator: operator } = config;
  return {
    ...config,
    clusters: Object.fromEntries(clusters),
    ...(operator === undefined ? {} : { license_operator: { ...operator, client_secret: HIDDEN } }),
  };
}

const HIDDEN = "hidden (use --show-secrets)";

export function currentCluster(config: Config): KnownCluster | undefined {
  return config.current_cluster === undefined ? undefined : config.clusters[config.current_cluster];
}

/** The id of the configured cluster with that id or name. */
export function pickCluster(config: Config, text: string): string {
  if (Object.hasOwn(config.clusters, text)) return text;
  const found = Object.entries(config.clusters).filter(([, cluster]) => cluster.name === text);
  const [first] = found;
  if (first !== undefined && found.length === 1) return first[0];
  const candidates = (found.length > 0 ? found : Object.entries(config.clusters)).map(([id, cluster]) =>
    cluster.name === undefined ? id : `${cluster.name} (${id})`,
  );
  throw configFailure(
    found.length > 0
      ? `${found.length} clusters are named "${text}". Use the id.`
      : `there is no configured cluster "${text}".`,
    candidates.length === 0 ? "No clusters are configured." : `Configured clusters: ${candidates.join(", ")}`,
  );
}
