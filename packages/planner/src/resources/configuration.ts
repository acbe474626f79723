/** The cluster's current configuration, in the form that the history uses for earlier configurations. Pure. */

import type { Settings } from "@arctic/client/portable";
import type { ClusterDomain, Peer } from "@arctic/client/schema";
import { DEFAULT_CLUSTER_DOMAIN } from "@arctic/core/access";
import { DEFAULTS_FIELDS, POLICY_FIELDS } from "@arctic/core/internal";
import { successorNameIn } from "../compat/old-revocations.ts";
import type { ClusterView } from "../problems/cluster-problems.ts";

/** A peer, a service, a network or a rule. Networks and rules have their first name as their id. */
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
  /** Includes the peers that left or were revoked. */
  readonly peers: readonly Peer[];
  /** The groups of people who sign in. The delegation and enrolled devices are not subjects, so no plan changes them. */
  readonly delegatedGroups?: readonly string[] | undefined;
}

const FILE_SETTINGS = Object.keys(DEFAULTS_FIELDS);

const FIELDS = {
  peer: ["name", "description", "addresses", "api_access", "role", "dashboard", "is_relay"],
  service: [
    "name",
    "source_peer_id",
    "target_peer_id",
    "requires_interface",
    "desired_ipv4_cidr",
    "desired_ipv6_cidr",
    "interface_parent",
    "fully_transparent",
    "bandwidth_limit_mbps",
    "routes",
  ],
  network: ["name", ...Object.keys(POLICY_FIELDS.network)],
  device: ["name", ...Object.keys(POLICY_FIELDS.device)],
  defaults: ["name", ...FILE_SETTINGS],
  failover: ["name", "public_key", "peer_ids"],
  rule: ["name", ...Object.keys(POLICY_FIELDS.rule)],
  server: ["name", ...Object.keys(POLICY_FIELDS.server)],
  domain: ["name", ...Object.keys(POLICY_FIELDS.domain)],
};

/** Returns the fields of an item that an operator can set. */
export function settingsOf(type: keyof typeof FIELDS, item: object): Settings {
  return Object.fromEntries(FIELDS[type].map((field) => [field, (item as Settings)[field]]));
}

/** Whether the peer has left the cluster or was revoked. Both are permanent. */
export function isEnded({ state }: Pick<Peer, "state">): boolean {
  return state === "left" || state === "revoked";
}

/** Whether the peer is a member that runs an agent. A follower takes no requests and carries no traffic. */
export function isAgent(peer: Pick<Peer, "state" | "is_follower">): boolean {
  return !isEnded(peer) && peer.is_follower !== true;
}

export function configurationOf({
  peers,
  services,
  networks,
  rules,
  devices = [],
  deviceDefaults = {},
  failovers = [],
  servers = [],
  domains = [],
  clusterDomain,
  access,
}: ClusterView & {
  readonly deviceDefaults?: Settings | undefined;
  readonly clusterDomain?: ClusterDomain | undefined;
}): Configuration {
  const subjectOf = (type: keyof typeof FIELDS, id: string, item: Settings): Subject => {
    const settings = settingsOf(type, item);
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
    ...networks.map((network) => subjectOf("network", network.first_name ?? network.name, network)),
    ...defaultsSubjects(deviceDefaults),
    ...devices.flatMap((device) => (device.person === undefined ? subjectOf("device", device.name, device) : [])),
    ...failovers.map((failover) => subjectOf("failover", failover.name, failover)),
    ...clusterDomainSubjects(clusterDomain?.domain, clusterDomain?.etag),
    ...servers.map((server) => subjectOf("server", server.name, server)),
    ...domains.map((domain) => subjectOf("domain", domain.name, domain)),
    ...rules.map((rule) => subjectOf("rule", rule.name, rule)),
  ];
  return { subjects, peers, delegatedGroups: access?.delegated_groups };
}

/** Returns the device defaults as a single subject, or no subject if no default is set. */
export function defaultsSubjects(defaults: object): Subject[] {
  const { etag } = defaults as { readonly etag?: string };
  const settings = settingsOf("defaults", { ...defaults, name: "of devices" });
  const isSet = FILE_SETTINGS.some((field) => settings[field] !== undefined);
  return isSet ? [{ type: "defaults", id: "device-defaults", settings, etag }] : [];
}

/** Returns the cluster domain as a single subject, or no subject if it is the default. */
export function clusterDomainSubjects(name: string = DEFAULT_CLUSTER_DOMAIN, etag?: string): Subject[] {
  return name === DEFAULT_CLUSTER_DOMAIN
    ? []
    : [{ type: "cluster_domain", id: "cluster-domain", settings: { name }, etag }];
}

/** Returns the cluster domain that the settings of its subject stand for. */
export function clusterDomainIn(settings: Settings | undefined): string {
  return String(settings?.name ?? DEFAULT_CLUSTER_DOMAIN);
}

/** The types of subjects that a change set can change. */
export const POLICY_TYPES: readonly string[] = [
  "network",
  "device",
  "failover",
  "defaults",
  "rule",
  "server",
  "domain",
  "cluster_domain",
];

/** Returns the peers that a service or a network depends on. */
export function peersIn({ source_peer_id, target_peer_id, peer_id, peer_ids = [] }: Settings): string[] {
  return [source_peer_id, target_peer_id, peer_id, peer_ids].flat().filter((id) => typeof id === "string");
}

/** Returns the settings with each peer id replaced by `map(id)`. */
export function withPeersMapped(settings: Settings, map: (id: string) => string): Settings {
  const { source_peer_id, target_peer_id, peer_id, peer_ids } = settings;
  if (typeof peer_id === "string") return { ...settings, peer_id: map(peer_id) };
  if (Array.isArray(peer_ids)) return { ...settings, peer_ids: [...new Set(peer_ids.map(map))] };
  if (source_peer_id === undefined) return settings;
  return { ...settings, source_peer_id: map(String(source_peer_id)), target_peer_id: map(String(target_peer_id)) };
}

/** Returns the id of the member that has replaced a peer, or else the peer's own id. */
export function successorOf(id: string, peers: readonly Peer[]): string {
  const { successor_name, reason } = peers.find((peer) => peer.id === id) ?? {};
  const name = successor_name ?? successorNameIn(reason);
  const [found, another] = peers.filter((peer) => !isEnded(peer) && peer.name === name);
  return found === undefined || another !== undefined ? id : found.id;
}
