/** The cluster's present configuration, in the form that the history has for earlier ones. */

import { ApiError, type Change, type Client, type Peer } from "@arctic/agent/client";
import { EXIT, Failure } from "../host/failure.ts";
import { isEnded } from "../session/pick.ts";

export type Settings = Readonly<Record<string, unknown>>;

/** A peer, a service, a network or a rule. Networks and rules have their name as their id. */
export interface Subject {
  readonly type: string;
  readonly id: string;
  readonly settings: Settings;
  readonly etag?: string | undefined;
  /** True for a service that waits for an approval. */
  readonly isBlocked?: boolean;
}

export interface Configuration {
  readonly subjects: readonly Subject[];
  /** Also those that left or were revoked. */
  readonly peers: readonly Peer[];
}

const FIELDS = {
  peer: ["name", "description", "addresses", "api_access", "role", "dashboard", "is_relay"],
  service: [
    ...["name", "source_peer_id", "target_peer_id", "requires_interface", "desired_ipv4_cidr", "desired_ipv6_cidr"],
    ...["interface_parent", "fully_transparent", "bandwidth_limit_mbps", "routes"],
  ],
  network: ["name", "cidr", "as", "peer_ids", "groups", "masquerade"],
  rule: ["name", "from", "to", "ports", "proxy"],
};

export async function readConfiguration(client: Client): Promise<Configuration> {
  const [peers, services, networks, rules, access] = await Promise.all([
    client.allPeers(),
    client.allServices(),
    unlessUnavailable(client.allNetworks()),
    unlessUnavailable(client.allRules()),
    unlessUnavailable(client.getAccess()),
  ]);
  const subjectOf = (type: keyof typeof FIELDS, id: string, item: Settings): Subject => {
    const settings = Object.fromEntries(FIELDS[type].map((field) => [field, item[field]]));
    return { type, id, settings, etag: item.etag as string | undefined };
  };
  const subjects = [
    ...peers
      .filter((peer) => !isEnded(peer))
      .map((peer) => subjectOf("peer", peer.id, { ...peer, role: peer.entry?.role ?? "none" })),
    ...services.map((service) => {
      const routes = service.routes.map(({ route_id: _, ...route }) => route);
      const isBlocked = access?.requires_approval === true && service.approval === "missing";
      return { ...subjectOf("service", service.id, { ...service, routes }), isBlocked };
    }),
    ...(networks ?? []).map((network) => subjectOf("network", network.name, network)),
    ...(rules ?? []).map((rule) => subjectOf("rule", rule.name, rule)),
  ];
  return { subjects, peers };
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
export async function readHistory(
  client: Client,
  isEnough: (changes: readonly Change[]) => boolean,
): Promise<{ changes: Change[]; since: string }> {
  const changes: Change[] = [];
  for (let cursor: string | undefined; ; ) {
    const page = await client.getHistory({ cursor, limit: cursor === undefined ? 100 : 1000 }).catch(explainOldAgent);
    changes.push(...page.changes);
    cursor = page.next_cursor;
    if (cursor === undefined || isEnough(changes)) return { changes, since: page.since };
  }
}

/** The record of a peer that left or was revoked is gone. The recent history may still have its name. */
export async function withFormerNames(client: Client, peers: readonly Peer[]): Promise<Peer[]> {
  const { changes = [] } = (await unlessUnavailable(client.getHistory({ limit: 1000 }))) ?? {};
  const nameOf = (id: string) => changes.find(({ subject_id }) => subject_id === id)?.before?.name;
  return peers.map((peer) => (peer.name === "" ? { ...peer, name: String(nameOf(peer.id) ?? "") } : peer));
}

function explainOldAgent(error: unknown): never {
  if (!(error instanceof ApiError && error.code === "NOT_FOUND" && error.message.includes("/v1/history"))) throw error;
  throw new Failure(EXIT.general, "NO_HISTORY", "the answering peer is older than 0.3, and keeps no history.", {
    next: "Upgrade it, or ask another peer with --peer.",
  });
}

/** The peers that a service or a network depends on. */
export function peersIn({ source_peer_id, target_peer_id, peer_ids = [] }: Settings): string[] {
  return [source_peer_id, target_peer_id, peer_ids].flat().filter((id) => typeof id === "string");
}

/** The settings with other peers in the place of those that they name. */
export function withPeersMapped(settings: Settings, map: (id: string) => string): Settings {
  const { source_peer_id, target_peer_id, peer_ids } = settings;
  if (Array.isArray(peer_ids)) return { ...settings, peer_ids: [...new Set(peer_ids.map(map))] };
  if (source_peer_id === undefined) return settings;
  return { ...settings, source_peer_id: map(String(source_peer_id)), target_peer_id: map(String(target_peer_id)) };
}

const REPLACED = "replaced by a new host with the name ";

/** The reason for revoking a peer that is replaced. {@link successorOf} reads it. */
export function reasonForReplacing(name: string): string {
  return REPLACED + name;
}

/** The member that has replaced a peer, or else the peer itself. */
export function successorOf(id: string, peers: readonly Peer[]): string {
  const { reason } = peers.find((peer) => peer.id === id) ?? {};
  if (reason?.startsWith(REPLACED) !== true) return id;
  const [found, another] = peers.filter((peer) => !isEnded(peer) && reasonForReplacing(peer.name) === reason);
  return found === undefined || another !== undefined ? id : found.id;
}
