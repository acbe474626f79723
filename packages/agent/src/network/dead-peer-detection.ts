import type { PeerId } from "@arctic/core";
import type { ServiceObservation } from "@arctic/dataplane";

/**
 * Traffic-based dead peer detection (RFC 3706) for metered peers, which gossip seldom pings. Traffic from a peer proves
 * that it is alive. If that traffic stops, or if only this host sends, the peer needs a ping. Pure: the caller passes
 * the time.
 */

/** Counters of the users' traffic with one peer. Only their changes matter. */
export interface PeerTraffic {
  readonly sent: number;
  readonly received: number;
}

interface Watched extends PeerTraffic {
  /** When the peer needs a ping, unless more traffic arrives from it. Undefined while no traffic flows. */
  readonly dueAt: number | undefined;
}

/** Added to the second between two observations, this matches the usual ping interval. */
const SILENCE_MS = 1_900;

export class DeadPeerDetection {
  #watchedByPeer = new Map<PeerId, Watched>();

  /** Takes the current counters, and returns the peers to ping now. Forgets the peers that are not in the map. */
  advance(trafficByPeer: ReadonlyMap<PeerId, PeerTraffic>, nowMs: number): PeerId[] {
    const due: PeerId[] = [];
    const known = this.#watchedByPeer;
    this.#watchedByPeer = new Map();
    for (const [peer, traffic] of trafficByPeer) {
      const before = known.get(peer) ?? { ...traffic, dueAt: undefined };
      let { dueAt } = before;
      if (traffic.received !== before.received) dueAt = nowMs + SILENCE_MS;
      else if (traffic.sent !== before.sent) dueAt ??= nowMs + SILENCE_MS;
      const isDue = dueAt !== undefined && nowMs >= dueAt;
      if (isDue) due.push(peer);
      this.#watchedByPeer.set(peer, { ...traffic, dueAt: isDue ? undefined : dueAt });
    }
    return due;
  }
}

/** Sums the counters of the services that lead to one peer. */
export function trafficOf(services: readonly ServiceObservation[]): PeerTraffic {
  let sent = 0;
  let received = 0;
  for (const { role, pegasus, tempest } of services) {
    const fromClients = pegasus.flows_total + pegasus.bytes_in + tempest.bytes_in;
    const fromServers = pegasus.bytes_out + tempest.bytes_out;
    sent += role === "entry" ? fromClients : fromServers;
    received += role === "entry" ? fromServers : fromClients;
  }
  return { sent, received };
}
