import type { NetworkPlan, PlanService, ServiceObservation } from "../contract/plan.ts";
import type { Finding } from "../diagnose/conflict-findings.ts";
import type { PegasusCounters } from "../pegasus/contract.ts";
import type { ServiceFault } from "../planning/desired.ts";
import { TUNNEL_OWNER } from "../planning/tunnel.ts";
import type { KernelReport } from "../reconcile/reconciler.ts";
import type { TunnelPeerStatus } from "../tempest/tunnel-controller.ts";
import { endpointText, HANDSHAKE_FRESH_MS } from "../tempest/wireguard.ts";

/** The state of a service and, unless it is active, the human-readable reason. */
export type ServiceState = Pick<ServiceObservation, "state" | "reason" | "probed_at">;

/** Pegasus' counters, or why there are none. */
export type PegasusReport =
  | { readonly type: "running"; readonly counters: PegasusCounters }
  | { readonly type: "failed"; readonly reason: string };

export interface Observed {
  readonly plan: NetworkPlan;
  readonly kernel: KernelReport;
  readonly pegasus: PegasusReport;
  readonly now: number;
  readonly conflicts: readonly Finding[];
}

/** Returns a function for the state of each service. It evaluates shared parts once. */
export function serviceStates(observed: Observed): (service: PlanService) => ServiceState {
  const { kernel, conflicts } = observed;
  const paths = pathFaults(observed);
  const conflictsByService = Map.groupBy(
    conflicts.filter(({ code }) => code !== "port_closed"),
    ({ serviceId }) => serviceId,
  );
  const conflictTexts = (serviceId: string, isWanted: (conflict: Finding) => boolean): string[] =>
    [...(conflictsByService.get(undefined) ?? []), ...(conflictsByService.get(serviceId) ?? [])]
      .filter(isWanted)
      .map(({ text }) => text);
  const stops = (serviceId: string, part: Finding["part"]) => conflictTexts(serviceId, (one) => one.part === part);
  const faultsByService = Map.groupBy(kernel.desired.faults, ({ serviceId }) => serviceId);
  const withClosedPorts = (faults: readonly string[], part: "tcp" | "tunnel"): string[] =>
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
    const faults = faultsByService.get(serviceId) ?? [];
    const all = [...reasonsOf(faults, "all"), ...reasonsOf(faults, "exit"), ...paths.host, ...stops(serviceId, "all")];
    if (all.length > 0) return { state: "inactive", reason: all.join("; ") };
    const tcp = [...reasonsOf(faults, "tcp"), ...pegasusFaults[role](peerId), ...stops(serviceId, "tcp")];
    const tunnel = [...reasonsOf(faults, "tunnel"), ...tunnelFaults(peerId), ...stops(serviceId, "tunnel")];
    const reasons = [
      ...tcp.map((reason) => `TCP is not carried: ${reason}`),
      ...tunnel.map((reason) => `traffic other than TCP is not carried: ${reason}`),
      ...reasonsOf(faults, "interface"),
      ...reasonsOf(faults, "route"),
      ...stops(serviceId, "route"),
      ...paths.pending(serviceId),
    ];
    const slow = conflictTexts(serviceId, ({ severity }) => severity === "warning");
    if (reasons.length === 0)
      return slow.length === 0 ? { state: "active" } : { state: "active", reason: slow.join("; ") };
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

/** The findings about closed ports. A closed port counts as a fault only while no traffic reaches the peer. */
const closedPorts = ({ conflicts }: Observed, part: "tcp" | "tunnel"): string[] =>
  conflicts.filter((one) => one.code === "port_closed" && one.part === part).map(({ text }) => text);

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
  const pending = (owner: string): string[] => pendingText(pendingByOwner.get(owner) ?? []);
  const isLinked = (peerId: string): boolean => (links.get(peerId)?.open ?? 0) > 0;
  const tunnelStatus = (peerId: string): TunnelPeerStatus | undefined =>
    kernel.tunnelPeers.get(tunnelPeers.get(peerId)?.publicKey ?? "");
  return {
    pending,
    isLinked,
    tunnelStatus,
    host: [...tableFaults(kernel), ...pending("host"), ...sysctlFaults(kernel)],
    /** An entry needs an open link. An exit knows only the links that it dials itself. */
    link(peerId: string, isEntry: boolean): string[] {
      if (pegasus.type === "failed") return [pegasus.reason];
      const link = links.get(peerId);
      if (link === undefined || link.open > 0 || (link.lastError === undefined && !isEntry)) return [];
      return [`no link to ${nameOf(peerId)}: ${link.lastError ?? "no answer yet"}`];
    },
    tunnel(peerId: string): string[] {
      const peer = tunnelPeers.get(peerId);
      if (peer === undefined) return [];
      if (kernel.tunnelError !== undefined) return [kernel.tunnelError];
      const missing = [...pending(TUNNEL_OWNER), ...pending(peerId)];
      if (missing.length > 0) return missing;
      const { handshakeAt, probeAgeMs } = tunnelStatus(peerId) ?? {};
      if (probeAgeMs !== undefined) return [];
      if (handshakeAt !== undefined && now - handshakeAt < HANDSHAKE_FRESH_MS)
        return [`probes through the tunnel to ${nameOf(peerId)} get no answer: is its data plane running?`];
      const when = handshakeAt === undefined ? "yet" : `since ${new Date(handshakeAt).toISOString()}`;
      return [
        `no tunnel handshake with ${nameOf(peerId)} at ${endpointText(peer.endpoint)} ${when}; UDP must pass between the two hosts on that port`,
      ];
    },
  };
}
