import { type Fault, fault, faultText } from "@arctic/core/faults";
import { HANDSHAKE_FRESH_MS } from "../../base/timing/tempest.ts";
import type { KernelReport } from "../../kernel/reconcile/reconciler.ts";
import type { PegasusCounters } from "../../pegasus/contract.ts";
import type { HostFaultCode, Part, ScopedFault } from "../../plan/contract/inspection.ts";
import type { NetworkPlan, PlanService, ServiceObservation } from "../../plan/contract/plan.ts";
import { TUNNEL_OWNER } from "../../plan/desired/tunnel.ts";
import type { TunnelPeerStatus } from "../../tempest/tunnel-controller.ts";
import { endpointText } from "../../tempest/wireguard.ts";

/** The state of a service and, unless it is active, the human-readable reason. */
export type ServiceState = Pick<ServiceObservation, "state" | "reason" | "probed_at">;

/** Pegasus' counters, or why there are none. */
export type PegasusReport =
  | { readonly type: "running"; readonly counters: PegasusCounters }
  | { readonly type: "failed"; readonly fault: Fault<"pegasus_failed"> };

export interface Observed {
  readonly plan: NetworkPlan;
  readonly kernel: KernelReport;
  readonly pegasus: PegasusReport;
  readonly now: number;
  readonly conflicts: readonly ScopedFault[];
}

/** Returns a function for the state of each service. It evaluates shared parts once. */
export function serviceStates(observed: Observed): (service: PlanService) => ServiceState {
  const { kernel, conflicts } = observed;
  const paths = pathFaults(observed);
  const conflictsByService = Map.groupBy(
    conflicts.filter(({ code }) => code !== "port_closed"),
    ({ serviceId }) => serviceId,
  );
  const conflictsOf = (serviceId: string): ScopedFault[] => [
    ...(conflictsByService.get(undefined) ?? []),
    ...(conflictsByService.get(serviceId) ?? []),
  ];
  const faultsByService = Map.groupBy(kernel.desired.faults, ({ serviceId }) => serviceId);
  const withClosedPorts = (faults: readonly Fault[], part: "tcp" | "tunnel"): Fault[] =>
    faults.length === 0 ? [] : [...faults, ...closedPorts(observed, part)];
  const pegasusFaults = {
    entry: perPeer((peerId) => withClosedPorts(paths.link(peerId, true), "tcp")),
    exit: perPeer((peerId) => {
      const faults = withClosedPorts(paths.link(peerId, false), "tcp");
      return faults.length > 0 || paths.isLinked(peerId) ? faults : closedPorts(observed, "tcp");
    }),
  };
  const tunnelFaults = perPeer((peerId) => withClosedPorts(paths.tunnel(peerId), "tunnel"));
  const probedAt = perPeer((peerId) => {
    const ageMs = paths.tunnelStatus(peerId)?.probeAgeMs;
    return ageMs === undefined ? {} : { probed_at: new Date(observed.now - ageMs).toISOString() };
  });
  return (service) => ({ ...stateOf(service), ...probedAt(service.peer_id) });

  function stateOf({ service_id: serviceId, peer_id: peerId, role }: PlanService): ServiceState {
    const planned = (part: Part) => faultsByService.get(serviceId)?.filter((one) => one.part === part) ?? [];
    const conflicting = (part: Part) => conflictsOf(serviceId).filter((one) => one.part === part);
    const all = [...planned("all"), ...planned("exit"), ...paths.host, ...conflicting("all")];
    if (all.length > 0) return { state: "inactive", reason: all.map(faultText).join("; ") };
    const tcp = [...planned("tcp"), ...pegasusFaults[role](peerId), ...conflicting("tcp")];
    const tunnel = [...planned("tunnel"), ...tunnelFaults(peerId), ...conflicting("tunnel")];
    const others = [...planned("interface"), ...planned("route"), ...conflicting("route"), ...paths.pending(serviceId)];
    const reasons = [
      ...tcp.map((found) => `TCP is not carried: ${faultText(found)}`),
      ...tunnel.map((found) => `traffic other than TCP is not carried: ${faultText(found)}`),
      ...others.map(faultText),
    ];
    const slow = conflictsOf(serviceId).filter(({ severity }) => severity === "warning");
    if (reasons.length === 0)
      return slow.length === 0 ? { state: "active" } : { state: "active", reason: slow.map(faultText).join("; ") };
    return { state: tcp.length > 0 && tunnel.length > 0 ? "inactive" : "degraded", reason: reasons.join("; ") };
  }
}

/** Caches the function's result for each peer. */
function perPeer<T>(compute: (peerId: string) => T): (peerId: string) => T {
  const resultByPeer = new Map<string, T>();
  return (peerId) => {
    const result = resultByPeer.get(peerId) ?? compute(peerId);
    resultByPeer.set(peerId, result);
    return result;
  };
}

function tableFaults({ isTableCurrent }: KernelReport): Fault<HostFaultCode>[] {
  return isTableCurrent ? [] : [fault("kernel_incomplete", { cause: "table_changed" })];
}

/** Returns one fault for all the missing kernel objects. */
function pendingFaults(
  code: "kernel_incomplete" | "no_tunnel",
  pending: KernelReport["pending"] = [],
): Fault<HostFaultCode>[] {
  const [first] = pending;
  if (first === undefined) return [];
  const more = String(pending.length - 1);
  return [fault(code, { cause: "object_missing", command: first.line, more, error: first.error ?? "" })];
}

function sysctlFaults({ sysctlFailures }: KernelReport): Fault<HostFaultCode>[] {
  if (sysctlFailures.length === 0) return [];
  const commands = sysctlFailures.map(({ command }) => command).join(", ");
  return [fault("kernel_incomplete", { cause: "sysctl_failed", commands })];
}

/** The faults about closed ports. A closed port counts as a fault only while no traffic reaches the peer. */
const closedPorts = ({ conflicts }: Observed, part: "tcp" | "tunnel"): Fault[] =>
  conflicts.filter((one) => one.code === "port_closed" && one.part === part);

export type PathFaults = ReturnType<typeof pathFaults>;

/**
 * The reasons why the host as a whole, or its path to one peer, carries no traffic. Each lookup takes constant time.
 */
export function pathFaults({ plan, kernel, pegasus, now }: Observed) {
  const byPeer = <T>(all: readonly T[], idOf: (one: T) => string) => new Map(all.map((one) => [idOf(one), one]));
  const peers = byPeer(plan.peers, ({ peer_id }) => peer_id);
  const links = byPeer(pegasus.type === "running" ? pegasus.counters.links : [], ({ peerId }) => peerId);
  const tunnelPeers = byPeer(kernel.desired.tunnel?.peers ?? [], ({ peerId }) => peerId);
  const pendingByOwner = Map.groupBy(kernel.pending, ({ owner }) => owner);
  const nameOf = (peerId: string): string => peers.get(peerId)?.name ?? peerId;
  const pending = (owner: string) => pendingFaults("kernel_incomplete", pendingByOwner.get(owner));
  const isLinked = (peerId: string): boolean => (links.get(peerId)?.open ?? 0) > 0;
  const tunnelStatus = (peerId: string): TunnelPeerStatus | undefined =>
    kernel.tunnelPeers.get(tunnelPeers.get(peerId)?.publicKey ?? "");
  return {
    pending,
    isLinked,
    tunnelStatus,
    host: [...tableFaults(kernel), ...pending("host"), ...sysctlFaults(kernel)],
    /** An entry needs an open link. An exit knows only the links that it dials itself. */
    link(peerId: string, isEntry: boolean): Fault<HostFaultCode>[] {
      if (pegasus.type === "failed") return [pegasus.fault];
      const link = links.get(peerId);
      if (link === undefined || link.open > 0 || (link.lastError === undefined && !isEntry)) return [];
      const peer_name = nameOf(peerId);
      if (link.lastError === undefined) return [fault("no_link", { cause: "no_answer", peer_name })];
      return [fault("no_link", { cause: "dial_failed", peer_name, error: link.lastError })];
    },
    tunnel(peerId: string): Fault<HostFaultCode>[] {
      const peer = tunnelPeers.get(peerId);
      if (peer === undefined) return [];
      if (kernel.tunnelFault !== undefined) return [kernel.tunnelFault];
      const missing = [TUNNEL_OWNER, peerId].flatMap((owner) => pendingFaults("no_tunnel", pendingByOwner.get(owner)));
      if (missing.length > 0) return missing;
      const { handshakeAt, probeAgeMs } = tunnelStatus(peerId) ?? {};
      if (probeAgeMs !== undefined) return [];
      const peer_name = nameOf(peerId);
      if (handshakeAt !== undefined && now - handshakeAt < HANDSHAKE_FRESH_MS)
        return [fault("no_tunnel", { cause: "probes_unanswered", peer_name })];
      const since = handshakeAt === undefined ? "" : new Date(handshakeAt).toISOString();
      return [fault("no_tunnel", { cause: "no_handshake", peer_name, endpoint: endpointText(peer.endpoint), since })];
    },
  };
}
