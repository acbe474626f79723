import { formatCidr, networkOf } from "./addresses/cidr.ts";
import { type ExitReports, exitStateOf } from "./contract/exit-report.ts";
import type { NetworkPlan, PlanService } from "./contract/plan.ts";
import type { PegasusPlan, PegasusService } from "./pegasus/contract.ts";
import { type Allocations, packetPort, STUN_PORT } from "./planning/allocation.ts";
import type { HostConfig } from "./planning/host-info.ts";
import type { Uplinks } from "./uplinks/uplinks.ts";

export interface ExitStates {
  /** The exits that this host's services lead to, as Pegasus reports them. */
  reports: ExitReports;
  /** This host's own exit services whose networks it cannot reach. */
  lostServiceIds: ReadonlySet<string>;
}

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
              ...(peer.tunnel === undefined ? {} : { tunnelPort: peer.tunnel.port }),
              ...(peer.agent_endpoints === undefined ? {} : { sharedPorts: peer.agent_endpoints }),
              ...packetPortOf(peer.peer_id, allocations),
            },
          ],
    ),
    services: plan.services.map((service) => ({
      ...pegasusService(service, allocations.capture_ports.taken[service.service_id]),
      ...(service.role === "entry"
        ? exitStateOf(service, exits.reports)
        : { isOut: exits.lostServiceIds.has(service.service_id) }),
    })),
    clusterPorts: [...new Set([...plan.agent_ports, pegasusPort, host.tunnelPort, host.capturePort])],
    isRelay: plan.is_relay === true,
    tunnelPort: host.tunnelPort,
    ...(host.cannotRewritePorts === true ? {} : { stunPort: STUN_PORT }),
    exitPolicy: host.exitPolicy,
    ...(uplinks === undefined || uplinks.ranking.length === 0
      ? {}
      : { uplinks: uplinks.usable.map(({ name, addresses }) => ({ name, addresses })) }),
    ...(plan.access === undefined ? {} : { access: plan.access }),
  };
}

function packetPortOf(peerId: string, allocations: Allocations): { readonly packetPort?: number } {
  const peerIndex = allocations.peers.taken[peerId];
  return peerIndex === undefined ? {} : { packetPort: packetPort(peerIndex) };
}

function pegasusService(service: PlanService, capturePort: number | undefined): PegasusService {
  return {
    serviceId: service.service_id,
    role: service.role,
    peerId: service.peer_id,
    fullyTransparent: service.fully_transparent,
    limitBps: service.bandwidth_limit_mbps * 1_000_000,
    routes: service.routes,
    ...(service.is_filtered === true ? { isFiltered: true } : {}),
    ...(service.interface === undefined
      ? {}
      : {
          interface: {
            ...(capturePort === undefined ? {} : { capturePort }),
            networks: networksOf(service.interface),
          },
        }),
    ...(service.refuse === undefined ? {} : { refuse: service.refuse }),
  };
}

function networksOf({ ipv4_cidr, ipv6_cidr }: NonNullable<PlanService["interface"]>): string[] {
  return [ipv4_cidr, ipv6_cidr].flatMap((cidr) => {
    const network = cidr === undefined ? undefined : networkOf(cidr);
    return network === undefined ? [] : [formatCidr(network)];
  });
}
