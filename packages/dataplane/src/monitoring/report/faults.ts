import { type Fault, fault, faultKey } from "@arctic/core/faults";
import { EXCESS_FAULTS_TIMING } from "../../base/timing/report.ts";
import { ATTEMPT_RATE, type ExcessClient } from "../../plan/contract/excess.ts";
import { type HostFault, type HostFaultCode, hostFaultOf } from "../../plan/contract/inspection.ts";
import { joinsNetworks, type Leg, legsOf } from "../../plan/contract/legs.ts";
import { type Observed, type PathFaults, pathFaults } from "./service-state.ts";

/**
 * Lists the causes behind the states of services, each cause once. The faults of networks are in the gateway's report.
 * Pure.
 */
export function faultsFrom(observed: Observed): HostFault[] {
  const { plan, kernel, conflicts } = observed;
  const live = legsOf(plan).filter(({ refuse }) => refuse === undefined);
  const paths = pathFaults(observed);
  // The legs of rules share their firewall's faults.
  const distinct = new Map(conflicts.map((one) => [faultKey(one), one])).values();
  const ofHost = [...(live.length === 0 ? [] : componentFaults(observed, paths)), kernel.deviceFault, ...distinct];
  return [
    ...ofHost.flatMap((found) => (found === undefined ? [] : hostFaultOf(found))),
    ...ruleLegFaults(observed, live),
    ...peerFaults(observed, paths, live),
  ];
}

/** Returns the faults of the kernel, Pegasus and WireGuard, with undefined for a component that works. */
function componentFaults({ kernel, pegasus }: Observed, paths: PathFaults): (Fault<HostFaultCode> | undefined)[] {
  const { missingWireguard } = kernel.hostInfo;
  return [
    paths.host[0],
    pegasus.type === "failed" ? pegasus.fault : undefined,
    missingWireguard === undefined ? kernel.tunnelFault : fault("wireguard_failed", { cause: missingWireguard }),
  ];
}

/** Reports only the legs of rules, because a service's own state already names its faults. */
function ruleLegFaults({ kernel }: Observed, live: readonly Leg[]): HostFault[] {
  const peerByLeg = new Map(live.filter(joinsNetworks).map(({ serviceId, peerId }) => [serviceId, peerId]));
  return kernel.desired.faults.flatMap(({ code, facts, serviceId = "" }) => {
    const peerId = peerByLeg.get(serviceId);
    // A leg's other faults belong to a network or to the whole host, and are reported there.
    return peerId !== undefined && code === "traffic_not_carried" ? hostFaultOf({ code, facts }, peerId) : [];
  });
}

/** Reports the link and the tunnel to each peer, unless Pegasus or WireGuard has failed as a whole. */
function peerFaults({ kernel, pegasus }: Observed, paths: PathFaults, live: readonly Leg[]): HostFault[] {
  return [...Map.groupBy(live, ({ peerId }) => peerId)].flatMap(([peerId, legs]) => {
    const isEntry = legs.some(({ role }) => role === "entry");
    const ofLink = pegasus.type === "running" ? paths.link(peerId, isEntry) : [];
    const ofTunnel = kernel.tunnelFault === undefined ? paths.tunnel(peerId) : [];
    return [...ofLink, ...ofTunnel].map((found) => hostFaultOf(found, peerId));
  });
}

/** Returns one fault for each client that exceeds its share of Pegasus. Pure. */
export function excessFaults(clients: readonly ExcessClient[], nowMs: number): Fault<"client_over_share">[] {
  const byAddress = [...Map.groupBy(clients, ({ address }) => address)].sort(([a], [b]) => a.localeCompare(b));
  return byAddress.flatMap(([address, reports]) => {
    const lastAt = Math.max(...reports.map(({ at }) => at));
    if (nowMs - lastAt > EXCESS_FAULTS_TIMING.reportedMs) return [];
    // Prefer a worker's reason, because the kernel's samples do not say why it diverts a client.
    const counted = reports.findLast(
      ({ resource, at }) => resource !== "rate" && lastAt - at <= EXCESS_FAULTS_TIMING.reportedMs,
    );
    const cause = counted?.resource ?? "rate";
    if (cause !== "rate") return fault("client_over_share", { cause, client: address });
    return fault("client_over_share", { cause, client: address, per_second: String(ATTEMPT_RATE.perSecond) });
  });
}
