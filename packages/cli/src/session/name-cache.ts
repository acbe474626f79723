import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Peer, Service } from "@arctic/client";
import { DEFAULT_CACHE_TTL_SECONDS } from "../config/config.ts";
import { environmentOf } from "../host/environment.ts";
import { replacePrivate } from "../host/files.ts";
import { isEnded } from "./pick.ts";
import type { ClusterSession } from "./session.ts";

export interface Named {
  readonly id: string;
  readonly name: string;
}

/** The names of one cluster that completion offers. */
export interface Names {
  readonly cluster_id: string;
  /** RFC 3339. */
  readonly refreshed_at: string;
  readonly peers: readonly Named[];
  readonly services: readonly Named[];
  /** The named servers and the forwarded domains. Absent if there are none. */
  readonly dns_names?: readonly string[] | undefined;
}

/** The cached names of the cluster; `undefined` if there are none. */
export function readNames(directory: string, clusterId: string): Names | undefined {
  try {
    const names: unknown = JSON.parse(readFileSync(pathOf(directory, clusterId), "utf8"));
    return isNames(names) && names.cluster_id === clusterId ? names : undefined;
  } catch {
    return undefined;
  }
}

/** Replaces the cached names atomically. Throws if the file cannot be written. */
export function writeNames(directory: string, names: Names): void {
  replacePrivate(pathOf(directory, names.cluster_id), JSON.stringify(names), "the cache");
}

export function namedPeers(peers: readonly Peer[]): Named[] {
  return peers.filter((peer) => !isEnded(peer)).map(({ id, name }) => ({ id, name }));
}

export function namedServices(services: readonly Service[]): Named[] {
  return services.map(({ id, name }) => ({ id, name }));
}

export function dnsNamesOf(items: readonly { readonly name: string }[]): string[] | undefined {
  return items.length === 0 ? undefined : items.map(({ name }) => name);
}

function pathOf(directory: string, clusterId: string): string {
  return join(directory, `names-${clusterId}.json`);
}

function isNames(value: unknown): value is Names {
  return (
    value instanceof Object &&
    "refreshed_at" in value &&
    typeof value.refreshed_at === "string" &&
    "peers" in value &&
    isNamedList(value.peers) &&
    "services" in value &&
    isNamedList(value.services) &&
    (!("dns_names" in value) ||
      (Array.isArray(value.dns_names) && value.dns_names.every((name) => typeof name === "string")))
  );
}

function isNamedList(value: unknown): boolean {
  return Array.isArray(value) && value.every((item) => typeof item?.id === "string" && typeof item?.name === "string");
}

/** The data that a command has read from the cluster. */
interface Seen {
  readonly peers?: readonly Peer[];
  readonly services?: readonly Service[];
  readonly dnsNames?: readonly { readonly name: string }[];
}

/**
 * Updates the names that completion offers, if they have changed or are older than `cache_ttl`. Errors are ignored,
 * because completion also works with old names.
 */
export function cacheNames(session: ClusterSession, seen: Seen): void {
  const { cluster, config } = session;
  if (cluster === undefined) return;
  const { cacheDirectory } = environmentOf();
  const known = readNames(cacheDirectory, cluster.cluster_id);
  const peers = seen.peers === undefined ? (known?.peers ?? []) : namedPeers(seen.peers);
  const services = seen.services === undefined ? (known?.services ?? []) : namedServices(seen.services);
  const dns_names = seen.dnsNames === undefined ? known?.dns_names : dnsNamesOf(seen.dnsNames);
  const now = Date.now();
  const ttlMs = (config.preferences.cache_ttl ?? DEFAULT_CACHE_TTL_SECONDS) * 1000;
  const isFresh = known !== undefined && now - Date.parse(known.refreshed_at) < ttlMs;
  if (
    isFresh &&
    JSON.stringify([known.peers, known.services, known.dns_names]) === JSON.stringify([peers, services, dns_names])
  )
    return;
  try {
    const refreshed_at = new Date(now).toISOString();
    writeNames(cacheDirectory, { cluster_id: cluster.cluster_id, refreshed_at, peers, services, dns_names });
  } catch {
    // Keep the old names.
  }
}
