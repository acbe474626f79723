import type { PeerId } from "@arctic/core";
import type { Observation } from "@arctic/dataplane";

/** How traffic reaches a peer. Empty if no link joins this host and the peer. */
export interface TrafficPath {
  readonly path?: "direct" | "relayed";
  /** The peer that relays the path. */
  readonly relay_id?: PeerId;
  /** Present if UDP does not pass, so that the TCP links carry everything. */
  readonly udp_over_tcp?: true;
}

export function trafficPathOf(observed: Observation["peers"][number] | undefined): TrafficPath {
  const { links_open = 0, relay_id, tunnel } = observed ?? {};
  const udp = tunnel?.over_links === true ? { udp_over_tcp: true as const } : {};
  if (links_open === 0) return udp;
  return relay_id === undefined
    ? { path: "direct", ...udp }
    : { path: "relayed", relay_id: relay_id as PeerId, ...udp };
}
