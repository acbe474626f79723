import type { KernelReport } from "../../kernel/reconcile/reconciler.ts";
import type { PegasusCounters, PegasusServiceCounters } from "../../pegasus/contract.ts";
import type { ScopedFault } from "../../plan/contract/inspection.ts";
import type { NetworkPlan, Observation, PlanService, ServiceObservation } from "../../plan/contract/plan.ts";
import { type CountedDirection, type CounterValue, type Counts, countKey } from "../../plan/nftables/nft.ts";
import type { TunnelPeerStatus } from "../../tempest/tunnel-controller.ts";
import { isOverLinks } from "../../tempest/wireguard.ts";
import { type PegasusReport, type ServiceState, serviceStates } from "./service-state.ts";

/** Builds the report for the agent. A service is active only if the kernel has all that it needs and a probe has crossed its tunnel. */
export function observationFrom(
  plan: NetworkPlan,
  kernel: KernelReport,
  pegasus: PegasusReport,
  now: number,
  conflicts: readonly ScopedFault[] = [],
): Observation {
  const counters: PegasusCounters = pegasus.type === "running" ? pegasus.counters : { services: [], links: [] };
  const flowsById = new Map(counters.services.map((entry) => [entry.serviceId, entry]));
  const linksByPeer = new Map(counters.links.map((link) => [link.peerId, link]));
  const servedByPeer = Map.groupBy(counters.servedLinks ?? [], ({ peerId }) => peerId);
  const stateOf = serviceStates({ plan, kernel, pegasus, now, conflicts });
  return {
    observed_at: new Date(now).toISOString(),
    flows_at_most: pegasus.type === "running" ? (pegasus.counters.flowsAtMost ?? 0) : 0,
    services: plan.services.map((service) =>
      serviceObservation(service, kernel, flowsById.get(service.service_id), stateOf(service)),
    ),
    peers: plan.peers.map(({ peer_id, tunnel }) =>
      peerObservation(
        peer_id,
        linksByPeer.get(peer_id),
        servedByPeer.get(peer_id) ?? [],
        tunnel && kernel.tunnelPeers.get(tunnel.public_key),
      ),
    ),
  };
}

/** The report of a data plane that waits for a plan. */
export function noObservation(now: number): Observation {
  return { observed_at: new Date(now).toISOString(), flows_at_most: 0, services: [], peers: [] };
}

function peerObservation(
  peerId: string,
  links: PegasusCounters["links"][number] | undefined,
  served: NonNullable<PegasusCounters["servedLinks"]>,
  tunnel: TunnelPeerStatus | undefined,
): Observation["peers"][number] {
  const path = links?.path;
  return {
    peer_id: peerId,
    links_open: served.reduce((sum, { open }) => sum + open, links?.open ?? 0),
    relay_id: links?.relayId ?? served.find(({ relayId }) => relayId !== undefined)?.relayId,
    path: path && { rtt_ms: path.roundTripMs, segments_sent: path.sent, segments_resent: path.resent },
    tunnel: tunnel && {
      handshake_at: tunnel.handshakeAt === undefined ? undefined : new Date(tunnel.handshakeAt).toISOString(),
      bytes_in: tunnel.bytesIn,
      bytes_out: tunnel.bytesOut,
      mtu: tunnel.mtu,
      over_links: isOverLinks(tunnel.endpoint) || undefined,
    },
  };
}

function serviceObservation(
  { service_id: serviceId, role }: PlanService,
  kernel: KernelReport,
  counters: PegasusServiceCounters | undefined,
  state: ServiceState,
): ServiceObservation {
  const flows = counters?.role === role ? counters : undefined;
  const mark = kernel.desired.markByService.get(serviceId);
  const entered = countOf(kernel.counts, mark, "original");
  const left = countOf(kernel.counts, mark, "reply");
  return {
    service_id: serviceId,
    role,
    ...state,
    pegasus: {
      flows_open: flows?.flowsOpen ?? 0,
      flows_total: flows?.flowsTotal ?? 0,
      bytes_in: flows?.bytesIn ?? 0,
      bytes_out: flows?.bytesOut ?? 0,
    },
    connects: flows?.connects ?? {},
    tempest: {
      packets_in: entered.packets,
      bytes_in: entered.bytes,
      packets_out: left.packets,
      bytes_out: left.bytes,
    },
    limit_drops: kernel.limitDrops.get(serviceId) ?? 0,
  };
}

function countOf(counts: Counts, mark: number | undefined, direction: CountedDirection): CounterValue {
  return (mark === undefined ? undefined : counts.get(countKey(direction, mark))) ?? { packets: 0, bytes: 0 };
}
