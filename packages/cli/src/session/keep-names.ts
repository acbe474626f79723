import type { Peer, Service } from "@arctic/agent/client";
import { DEFAULT_CACHE_TTL_SECONDS } from "../config/config.ts";
import { environmentOf } from "../host/environment.ts";
import { namedPeers, namedServices, readNames, writeNames } from "./cached-names.ts";
import type { Session } from "./session.ts";

/** The data that a command has read from the cluster. */
export interface Seen {
  readonly peers?: readonly Peer[];
  readonly services?: readonly Service[];
}

/**
 * Updates the names that completion offers, if they have changed or are older than `cache_ttl`. Errors are ignored,
 * because completion also works with old names.
 */
export function keepNames(session: Session, seen: Seen): void {
  const { cluster, config } = session;
  if (cluster === undefined) return;
  const { cacheDirectory } = environmentOf();
  const known = readNames(cacheDirectory, cluster.cluster_id);
  const peers = seen.peers === undefined ? (known?.peers ?? []) : namedPeers(seen.peers);
  const services = seen.services === undefined ? (known?.services ?? []) : namedServices(seen.services);
  const now = Date.now();
  const ttlMs = (config.preferences.cache_ttl ?? DEFAULT_CACHE_TTL_SECONDS) * 1000;
  const isFresh = known !== undefined && now - Date.parse(known.refreshed_at) < ttlMs;
  if (isFresh && JSON.stringify([known.peers, known.services]) === JSON.stringify([peers, services])) return;
  try {
    const refreshed_at = new Date(now).toISOString();
    writeNames(cacheDirectory, { cluster_id: cluster.cluster_id, refreshed_at, peers, services });
  } catch {
    // The old names stay.
  }
}
