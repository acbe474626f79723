/** What `arctic status` shows, from the answers of one peer. Pure. */

import type { Device, Network, Peer, Report, Service } from "@arctic/agent/client";
import { type ClusterProblem, type ClusterView, isAgent, problemsOf } from "@arctic/agent/client/portable";
import { networkState } from "../access/view.ts";

export interface Answers extends ClusterView {
  readonly report: Report;
  /** The lists that the caller may not read. */
  readonly missing?: readonly string[];
}

export interface Site {
  readonly id: string;
  readonly name: string;
  readonly state: "up" | "down";
  /** How the answering peer reaches it. */
  readonly line: string;
  readonly rtt_ms: number | undefined;
  readonly loss: number | undefined;
  /** What the repair of that loss costs, in bits per second. Undefined while nothing is repaired. */
  readonly repair_bps: number | undefined;
}

export interface Overview {
  /** The name of the answering peer. */
  readonly seen_from: string;
  /** The worst first. */
  readonly problems: readonly ClusterProblem[];
  /** The lists that the caller may not read. Their problems are missing. */
  readonly not_checked: readonly string[];
  /** Those that are down come first. So it is with networks and services. */
  readonly sites: readonly Site[];
  readonly networks: readonly (Pick<Network, "name" | "cidr" | "state"> & { readonly gateways: readonly string[] })[];
  readonly devices: readonly (Pick<Device, "name" | "address" | "is_expired"> & { readonly gateway: string })[];
  readonly services: readonly (Pick<Service, "id" | "name" | "state"> & {
    readonly from: string;
    readonly to: string;
  })[];
}

export function overviewOf(answers: Answers): Overview {
  const { report, peers, services, networks } = answers;
  const nameOf = namesIn(peers);
  return {
    seen_from: report.name,
    problems: problemsOf({ ...answers, reports: [report] }).filter(({ severity }) => severity !== "note"),
    not_checked: answers.missing ?? [],
    sites: worstFirst(membersOf(peers).map((peer) => siteOf(peer, answers))),
    networks: worstFirst(
      networks.map((network) => ({
        name: network.name,
        cidr: network.as ?? network.cidr,
        gateways: network.peer_ids.map(nameOf),
        state: network.overall_state === undefined && isCutOff(network, peers) ? "inactive" : networkState(network),
      })),
    ),
    devices: (answers.devices ?? []).map(({ name, address, is_expired, peer_id }) => ({
      name,
      address,
      is_expired,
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

function siteOf(peer: Peer, { report, peers }: Answers): Site {
  const { id, name, is_down } = peer;
  const { rtt_ms, loss, repair_bps } = (is_down !== true && report.links.find(({ peer_id }) => peer_id === id)) || {};
  return { id, name, state: is_down === true ? "down" : "up", line: lineTo(peer, peers), rtt_ms, loss, repair_bps };
}

function lineTo({ is_local, is_down, state, path, relay_id, udp_over_tcp }: Peer, peers: readonly Peer[]): string {
  if (is_local) return "this host";
  if (is_down === true) return "none";
  const way = relay_id === undefined ? path : `via ${namesIn(peers)(relay_id)}`;
  if (way === undefined) return state === "unreachable" ? "none from here" : "unused";
  return udp_over_tcp === true ? `${way}, UDP over TCP` : way;
}

function isCutOff({ peer_ids }: Network, peers: readonly Peer[]): boolean {
  return peer_ids.every((id) => peers.some((peer) => peer.id === id && peer.is_down === true));
}

function worstFirst<T extends { readonly name: string; readonly state: string }>(items: readonly T[]): T[] {
  const rank = ({ state }: T) => (state === "down" || state === "inactive" ? 0 : state === "degraded" ? 1 : 2);
  return items.toSorted((a, b) => rank(a) - rank(b) || (a.name < b.name ? -1 : 1));
}

function membersOf(peers: readonly Peer[]): Peer[] {
  return peers.filter(isAgent);
}

function namesIn(peers: readonly Peer[]): (id: string) => string {
  const names = new Map<string, string>(peers.map(({ id, name }) => [id, name]));
  return (id) => names.get(id) || id;
}
