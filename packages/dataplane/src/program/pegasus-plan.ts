import type { ActivityMeter } from "../paths/activity/activity-meter.ts";
import type { Uplinks } from "../paths/uplinks/uplinks.ts";
import type { PegasusPeer, PegasusPlan } from "../pegasus/contract.ts";
import type { ExitReports } from "../plan/contract/exit-report.ts";
import type { SiteReport } from "../plan/contract/gateway-report.ts";
import { type Leg, legsOf } from "../plan/contract/legs.ts";
import { isMeteredPath, type NetworkPlan } from "../plan/contract/plan.ts";
import { type Allocations, packetPort, STUN_PORT } from "../plan/desired/allocation.ts";
import type { HostConfig } from "../plan/desired/host-info.ts";
import { allowsHeaderWrites } from "../plan/gateway/allowed-rules.ts";

export interface ExitStates {
  /** The exits that this host's services lead to, as Pegasus reports them. */
  reports: ExitReports;
  /** This host's own exit services whose networks it cannot reach. */
  lostServiceIds: ReadonlySet<string>;
  /** Until the host has been read, every address is assumed to be in one of its LANs. */
  site: SiteReport;
}

export const initialExitStates = (): ExitStates => ({
  reports: new Map(),
  lostServiceIds: new Set(),
  site: { links: [], lans: ["0.0.0.0/0", "::/0"], port_forwards: [], faults: [] },
});

export type KnownPaths = Pick<ActivityMeter, "restingIds" | "idleIds" | "rates">;

interface PegasusSettings {
  readonly host: HostConfig;
  readonly pegasusPort: number;
  readonly uplinks?: Pick<Uplinks, "usable" | "ranking">;
}

/** Converts the plan for Pegasus. */
export function pegasusPlanFrom(
  plan: NetworkPlan,
  allocations: Allocations,
  exits: ExitStates,
  { host, pegasusPort, uplinks }: PegasusSettings,
  paths?: KnownPaths,
): PegasusPlan {
  return {
    peers: plan.peers.flatMap((peer) =>
      peer.pegasus === undefined
        ? []
        : [
            {
              peerId: peer.peer_id,
              addresses: peer.addresses,
              port: peer.pegasus.port,
              tlsFingerprint: peer.pegasus.tls_fingerprint,
              ...(peer.is_relay === true ? { isRelay: true } : {}),
              ...(isMeteredPath(plan, peer) ? { isMetered: true } : {}),
              ...(paths?.restingIds.has(peer.peer_id) === true ? { isResting: true } : {}),
              ...(paths?.idleIds.has(peer.peer_id) === true ? { isIdle: true } : {}),
              ...(peer.tunnel === undefined ? {} : { tunnelPort: peer.tunnel.port }),
              ...(peer.agent_endpoints === undefined ? {} : { sharedPorts: peer.agent_endpoints }),
              ...allocatedTo(peer.peer_id, allocations),
            },
          ],
    ),
    services: legsOf(plan, exits.reports).map((leg) =>
      leg.role === "entry"
        ? withCapturePort(leg, allocations.capture_ports.taken[leg.serviceId])
        : { ...leg, isOut: exits.lostServiceIds.has(leg.serviceId) },
    ),
    access: plan.access,
    site: exits.site,
    ...(paths === undefined ? {} : { knownRates: paths.rates.all }),
    cannotMap: !host.hasInnerNamespace,
    clusterPorts: [...new Set([...plan.agent_ports, pegasusPort, host.tunnelPort, host.capturePort])],
    isRelay: plan.is_relay === true,
    tunnelPort: host.tunnelPort,
    ...(allowsHeaderWrites(host) ? { stunPort: STUN_PORT } : {}),
    exitPolicy: host.exitPolicy,
    ...(uplinks === undefined || uplinks.ranking.length === 0
      ? {}
      : { uplinks: uplinks.usable.map(({ name, addresses }) => ({ name, addresses })) }),
  };
}

function allocatedTo(peerId: string, allocations: Allocations): Pick<PegasusPeer, "packetPort"> {
  const peerIndex = allocations.peers.taken[peerId];
  return peerIndex === undefined ? {} : { packetPort: packetPort(peerIndex) };
}

function withCapturePort(leg: Leg, capturePort: number | undefined): Leg {
  return leg.interface === undefined || capturePort === undefined
    ? leg
    : { ...leg, interface: { ...leg.interface, capturePort } };
}
