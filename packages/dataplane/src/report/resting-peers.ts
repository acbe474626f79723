import { isMeteredPath, type NetworkPlan, type ServiceObservation } from "../contract/plan.ts";

/**
 * Finds the peers on metered paths that have had no recent user traffic. The probes that detect a failure within a
 * second skip these peers. Pure: the caller passes in the time.
 */

const REST_AFTER_MS = 20_000;

interface Activity {
  /** The sum of the peer's counters. Only its changes matter. */
  readonly total: number;
  readonly changedAt: number;
}

export class RestingPeers {
  /** The ids of the resting peers. */
  ids: ReadonlySet<string> = new Set();
  #activityByPeer = new Map<string, Activity>();

  /** Records the current counters of the plan's services. Returns whether `ids` has changed. */
  update(plan: NetworkPlan, services: readonly ServiceObservation[], now: number): boolean {
    const metered = plan.peers.filter((peer) => isMeteredPath(plan, peer));
    const totals = metered.length === 0 ? undefined : totalsByPeer(plan, services);
    const known = this.#activityByPeer;
    this.#activityByPeer = new Map();
    const resting = new Set<string>();
    for (const { peer_id: peerId } of metered) {
      const total = totals?.get(peerId) ?? 0;
      const before = known.get(peerId);
      const activity = before?.total === total ? before : { total, changedAt: now };
      this.#activityByPeer.set(peerId, activity);
      if (now - activity.changedAt >= REST_AFTER_MS) resting.add(peerId);
    }
    const hasChanged = resting.size !== this.ids.size || [...resting].some((peerId) => !this.ids.has(peerId));
    if (hasChanged) this.ids = resting;
    return hasChanged;
  }
}

function totalsByPeer(plan: NetworkPlan, services: readonly ServiceObservation[]): Map<string, number> {
  const peerByService = new Map(plan.services.map(({ service_id, peer_id }) => [service_id, peer_id]));
  const totals = new Map<string, number>();
  for (const { service_id, pegasus, tempest } of services) {
    const peerId = peerByService.get(service_id) ?? "";
    const total = pegasus.flows_total + pegasus.bytes_in + pegasus.bytes_out + tempest.bytes_in + tempest.bytes_out;
    totals.set(peerId, (totals.get(peerId) ?? 0) + total);
  }
  return totals;
}
