/** The cluster's current configuration, in the form that the history uses for earlier configurations. Pure. */

import type { Settings } from "@arctic/client/portable";
import type { AccessStatus, Peer, Service } from "@arctic/client/schema";
import { successorNameIn } from "../stored/successor-reasons.ts";
import type { State } from "./state.ts";
import { subjectOf } from "./state.ts";

export interface Configuration extends State {
  /** Includes the peers that left or were revoked. */
  readonly peers: readonly Peer[];
}

/** Whether the peer has left the cluster or was revoked. Both are permanent. */
export function isEnded({ state }: Pick<Peer, "state">): boolean {
  return state === "left" || state === "revoked";
}

/** Whether the peer is a member that runs an agent. A follower takes no requests and carries no traffic. */
export function isAgent(peer: Pick<Peer, "state" | "is_follower">): boolean {
  return !isEnded(peer) && peer.is_follower !== true;
}

/** Adds the peers and the services to the policy. */
export function withMembers(policy: State, { peers, services, access }: Members): Configuration {
  const subjects = [
    ...peers
      .filter((peer) => !isEnded(peer))
      .map((peer) => subjectOf("peer", { ...peer, role: peer.entry?.role ?? "none" })),
    ...services.map((service) => {
      const routes = service.routes.map(({ route_id: _, ...route }) => route);
      // A record, and so the history, has this field only if it is true.
      const follows_rules = service.follows_rules || undefined;
      const isBlocked = access?.requires_approval === true && service.approval === "missing";
      return { ...subjectOf("service", { ...service, routes, follows_rules }), isBlocked };
    }),
    ...policy.subjects,
  ];
  return { ...policy, subjects, peers };
}

interface Members {
  readonly peers: readonly Peer[];
  readonly services: readonly Service[];
  readonly access?: AccessStatus | undefined;
}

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

/** The reason for revoking a peer that is replaced. */
export function reasonForReplacing(name: string): string {
  return `replaced by a new host with the name ${name}`;
}

/** Returns the id of the member that has replaced a peer, or else the peer's own id. */
export function successorOf(id: string, peers: readonly Peer[]): string {
  const { successor_name, reason } = peers.find((peer) => peer.id === id) ?? {};
  const name = successor_name ?? successorNameIn(reason);
  const [found, another] = peers.filter((peer) => !isEnded(peer) && peer.name === name);
  return found === undefined || another !== undefined ? id : found.id;
}
