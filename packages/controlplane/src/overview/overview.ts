/**
 * The states that `arctic status` and the dashboard display. The agent computes them. If the agent cannot deliver them,
 * the CLI calls the same function with that agent's lists. Pure.
 */

import type { Network, Overview, Peer, Report } from "@arctic/client/schema";
import { isSuspended } from "@arctic/core/access";
import { type ClusterView, isNeverSeen, problemsOf } from "../problems/cluster-problems.ts";
import { isAgent } from "../resources/configuration.ts";

type Link = Report["links"][number];

export interface OverviewSource extends ClusterView {
  /** The answering peer's name, and its paths to the other members. */
  readonly report: Pick<Report, "name" | "links">;
  /** The lists that the caller may not read. */
  readonly missing?: readonly string[];
}

export function overviewOf(source: OverviewSource): Overview {
  const { report, peers, services, networks, devices = [], missing = [] } = source;
  const linkByPeer = new Map(report.links.map((link) => [link.peer_id, link]));
  const nameOf = namesIn(peers);
  return {
    seen_from: report.name,
    problems: problemsOf(source).filter(({ severity }) => severity !== "note"),
    not_checked: [...missing],
    sites: worstFirst(peers.filter(isAgent).map((peer) => siteOf(peer, linkByPeer.get(peer.id), peers))),
    networks: worstFirst(
      networks.map((network) => ({
        name: network.name,
        cidr: network.as ?? network.cidr,
        gateways: network.peer_ids.map(nameOf),
        state: networkState(network, peers),
      })),
    ),
    devices: devices.map(({ name, address, is_expired, expires_at, peer_id, person }) => ({
      name,
      person: person?.name,
      address,
      is_expired,
      is_suspended: isSuspended({ expires_at }) || undefined,
      gateway: nameOf(peer_id),
    })),
    services: worstFirst(
      services.map(({ id, name, state, source_peer_id, target_peer_id }) => ({
        id,
        name,
        from: nameOf(source_peer_id),
        to: nameOf(target_peer_id),
        state,
      })),
    ),
  };
}

/**
 * Returns a network's state as every peer shows it. If no gateway reports a state, falls back to the answering peer's
 * own view.
 */
export function networkState({ overall_state, state, peer_ids }: Network, peers: readonly Peer[]): Network["state"] {
  if (overall_state !== undefined) return overall_state;
  const gateways = peer_ids.map((id) => peers.find((peer) => peer.id === id));
  if (!gateways.every((peer) => peer?.is_down === true || peer?.is_unknown === true)) return state;
  return gateways.some((peer) => peer?.is_unknown === true) ? "unknown" : "inactive";
}

/** Returns the state that users see. The API has only two values in `state`, and a flag for the third. */
export function siteState({ state, is_unknown }: Overview["sites"][number]): "up" | "down" | "unknown" {
  return is_unknown === true ? "unknown" : state;
}

/**
 * Returns `direct` or `via NAME`, with a note if UDP is blocked, or `undefined` if the answering peer has no link to
 * the peer.
 */
export function pathText({ path, relay_id, udp_over_tcp }: Peer, peers: readonly Peer[]): string | undefined {
  if (path === undefined) return undefined;
  const route = relay_id === undefined ? path : `via ${namesIn(peers)(relay_id)}`;
  return udp_over_tcp === true ? `${route}, UDP over TCP` : route;
}

function siteOf(peer: Peer, link: Link | undefined, peers: readonly Peer[]): Overview["sites"][number] {
  const { id, name } = peer;
  if (isNeverSeen(peer)) return { id, name: id, state: "down", line: "none" };
  if (peer.is_unknown === true) return { id, name, state: "down", is_unknown: true, line: "none" };
  if (peer.is_down === true) return { id, name, state: "down", line: "none" };
  const line = peer.is_local ? "this host" : (pathText(peer, peers) ?? unlinkedText(peer, link));
  return { id, name, state: "up", line, rtt_ms: link?.rtt_ms, loss: link?.loss, repair_bps: link?.repair_bps };
}

/**
 * Describes a path with no reported link. It may still be in use: the tunnel needs no link, and not every data plane
 * reports links that the other end opened.
 */
function unlinkedText({ state }: Peer, link: Link | undefined): string {
  const { condition, flows_open = 0 } = link ?? {};
  if (condition === "busy" || condition === "lossy" || (flows_open > 0 && condition !== "broken")) return "in use";
  return state === "unreachable" ? "none from here" : "unused";
}

function worstFirst<T extends { readonly name: string; readonly state: string }>(items: readonly T[]): T[] {
  const rank = ({ state }: T) => (state === "down" || state === "inactive" ? 0 : state === "degraded" ? 1 : 2);
  return items.toSorted((a, b) => rank(a) - rank(b) || (a.name < b.name ? -1 : 1));
}

function namesIn(peers: readonly Peer[]): (id: string) => string {
  const names = new Map<string, string>(peers.map(({ id, name }) => [id, name]));
  return (id) => names.get(id) || id;
}
