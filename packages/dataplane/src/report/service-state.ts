import type { NetworkPlan, PlanService, ServiceObservation } from "../contract/plan.ts";
import type { Finding } from "../diagnose/conflict-findings.ts";
import type { PegasusCounters } from "../pegasus/contract.ts";
import type { ServiceFault } from "../planning/desired.ts";
import { TUNNEL_OWNER } from "../planning/tunnel.ts";
import type { KernelReport } from "../reconcile/reconciler.ts";
import type { TunnelPeerStatus } from "../tempest/tunnel-controller.ts";
import { endpointText, HANDSHAKE_FRESH_MS } from "../tempest/wireguard.ts";

/** The state of a service and, unless it is active, the reason for a person. */
export type ServiceState = Pick<ServiceObservation, "state" | "reason" | "probed_at">;

/** Pegasus' counters, or why there are none. */
export type PegasusReport =
  | { readonly type: "running"; readonly counters: PegasusCounters }
  | { readonly type: "failed"; readonly reason: string };

interface Observed {
  readonly plan: NetworkPlan;
  readonly kernel: KernelReport;
  readonly pegasus: PegasusReport;
  readonly now: number;
  readonly conflicts: readonly Finding[];
}

/** Returns a function for the state of each service. It evaluates shared parts once. */
export function serviceStates(observed: Observed): (service: PlanService) => ServiceState {
  const { kernel, conflicts } = observed;
  const conflictsByService = Map.groupBy(
    conflicts.filter(({ isClosedPort }) => !isClosedPort),
    ({ serviceId }) => serviceId,
  );
  const stops = (serviceId: string, ...parts: Finding["part"][]): string[] =>
    [...(conflictsByService.get(undefined) ?? []), ...(conflictsByService.get(serviceId) ?? [])]
      .filter(({ part }) => parts.includes(part))
      .map(({ text }) => text);
  const pendingByOwner = Map.groupBy(kernel.pending, ({ owner }) => owner);
  const faultsByService = Map.groupBy(kernel.desired.faults, ({ serviceId }) => serviceId);
  const pendingFaults = (owner: string): string[] => pendingText(pendingByOwner.get(owner) ?? []);
  const hostFaults = [...tableFaults(kernel), ...pendingFaults("host"), ...sysctlFaults(kernel)];
  const pegasusFaults = {
    entry: perPeer((peerId) => linkFaults(observed, peerId, true)),
    exit: perPeer((peerId) => linkFaults(observed, peerId, false)),
  };
  const tunnelFaults = perPeer((peerId) => {
    const faults = faultsOfTunnel(observed, peerId, pendingFaults);
    return faults.length === 0 ? [] : [...faults, ...closedPorts(observed, "tunnel")];
  });
  const probedAt = perPeer((peerId) => {
    const ageMs = tunnelStatusOf(kernel, peerId)?.probeAgeMs;
    return ageMs === undefined ? {} : { probed_at: new Date(observed.now - ageMs).toISOString() };
  });
  return (service) => ({ ...stateOf(service), ...probedAt(service.peer_id) });

  function stateOf({ service_id: serviceId, peer_id: peerId, role }: PlanService): ServiceState {
    const faults = faultsByService.get(serviceId) ?? [];
    const all = [...reasonsOf(faults, "all"), ...reasonsOf(faults, "exit"), ...hostFaults, ...stops(serviceId, "all")];
    if (all.length > 0) return { state: "inactive", reason: all.join("; ") };
    const tcp = [...reasonsOf(faults, "tcp"), ...pegasusFaults[role](peerId), ...stops(serviceId, "tcp")];
    const tunnel = [...reasonsOf(faults, "tunnel"), ...tunnelFaults(peerId), ...stops(serviceId, "tunnel")];
    const reasons = [
      ...tcp.map((reason) => `TCP is not carried: ${reason}`),
      ...tunnel.map((reason) => `traffic other than TCP is not carried: ${reason}`),
      ...reasonsOf(faults, "interface"),
      ...reasonsOf(faults, "route"),
      ...stops(serviceId, "route"),
      ...pendingFaults(serviceId),
    ];
    const slow = stops(serviceId, "speed");
    if (reasons.length === 0)
      return slow.length === 0 ? { state: "active" } : { state: "active", reason: slow.join("; ") };
    return { state: tcp.length > 0 && tunnel.length > 0 ? "inactive" : "degraded", reason: reasons.join("; ") };
  }
}

/** Calls the function once for each peer. */
function perPeer<T>(compute: (peerId: string) => T): (peerId: string) => T {
  const resultByPeer = new Map<string, T>();
  return (peerId) => {
    const result = resultByPeer.get(peerId) ?? compute(peerId);
    resultByPeer.set(peerId, result);
    return result;
  };
}

const reasonsOf = (faults: readonly ServiceFault[], part: ServiceFault["part"]): string[] =>
  faults.filter((fault) => fault.part === part).map(({ reason }) => reason);

function tableFaults({ isTableCurrent }: KernelReport): string[] {
  if (isTableCurrent) return [];
  return ["another program has changed the nftables table inet arctic, which will be restored within a second"];
}

function pendingText(pending: KernelReport["pending"]): string[] {
  const first = pending[0];
  if (first === undefined) return [];
  const more = pending.length === 1 ? "" : ` (and ${pending.length - 1} more)`;
  return [`the kernel lacks "${first.line}"${more}${first.error === undefined ? "" : `: ${first.error}`}`];
}

function sysctlFaults({ sysctlFailures }: KernelReport): string[] {
  if (sysctlFailures.length === 0) return [];
  return [`a setting could not be written: ${sysctlFailures.map(({ command }) => command).join(", ")}`];
}

/** A closed port is a fault only while nothing crosses to the peer. */
const closedPorts = ({ conflicts }: Observed, part: "tcp" | "tunnel"): string[] =>
  conflicts.filter((one) => one.isClosedPort && one.part === part).map(({ text }) => text);

/** An entry needs an open link. An exit knows only of those that it dials itself. */
function linkFaults(observed: Observed, peerId: string, isEntry: boolean): string[] {
  const { plan, pegasus } = observed;
  if (pegasus.type === "failed") return [pegasus.reason];
  const link = pegasus.counters.links.find((one) => one.peerId === peerId);
  if (link !== undefined && link.open > 0) return [];
  const closed = closedPorts(observed, "tcp");
  if (link === undefined || (link.lastError === undefined && !isEntry)) return isEntry ? [] : closed;
  return [`no link to ${nameOfPeer(plan, peerId)}: ${link.lastError ?? "no answer yet"}`, ...closed];
}

function tunnelStatusOf({ desired, tunnelPeers }: KernelReport, peerId: string): TunnelPeerStatus | undefined {
  return tunnelPeers.get(desired.tunnel?.peers.find((peer) => peer.peerId === peerId)?.publicKey ?? "");
}

function faultsOfTunnel(
  { plan, kernel, now }: Observed,
  peerId: string,
  pendingFaults: (owner: string) => string[],
): string[] {
  const { tunnel } = kernel.desired;
  const peer = tunnel?.peers.find((entry) => entry.peerId === peerId);
  if (peer === undefined) return [];
  if (kernel.tunnelError !== undefined) return [kernel.tunnelError];
  const pending = [...pendingFaults(TUNNEL_OWNER), ...pendingFaults(peerId)];
  if (pending.length > 0) return pending;
  const { handshakeAt, probeAgeMs } = tunnelStatusOf(kernel, peerId) ?? {};
  if (probeAgeMs !== undefined) return [];
  if (handshakeAt !== undefined && now - handshakeAt < HANDSHAKE_FRESH_MS)
    return [`probes through the tunnel to ${nameOfPeer(plan, peerId)} get no answer: is its data plane running?`];
  const when = handshakeAt === undefined ? "yet" : `since ${new Date(handshakeAt).toISOString()}`;
  return [
    `no tunnel handshake with ${nameOfPeer(plan, peerId)} at ${endpointText(peer.endpoint)} ${when}; UDP must pass between the two hosts on that port`,
  ];
}

function nameOfPeer(plan: NetworkPlan, peerId: string): string {
  return plan.peers.find((peer) => peer.peer_id === peerId)?.name ?? peerId;
}
