import { parsePorts } from "@arctic/core/match";
import { formatCidr, networkOf, parseCidr } from "../../base/addresses/cidr.ts";
import type { ExitReports } from "./exit-report.ts";
import type { RoutedService } from "./match.ts";
import type { NetworkPlan, PlanService } from "./plan.ts";

/**
 * The adapter for the plan's format. A plan describes the traffic of rules as services with derived ids and
 * `is_filtered`. Other files work with legs and the route table instead.
 */

/**
 * This host's end of a path to one peer, for a service or into a network. Its id identifies it on the wire and in
 * metrics.
 */
export interface Leg extends RoutedService {
  readonly name?: string;
  readonly role: "entry" | "exit";
  /** The peer at the other end. */
  readonly peerId: string;
  /** Whether servers see the client's address. */
  readonly fullyTransparent: boolean;
  /** Bits per second that this host may send to the peer. 0 means no limit. */
  readonly limitBps: number;
  /** Whether a service carries only the connections that the plan lists for it. */
  readonly isLimited?: boolean;
  /** Set if a service has an interface of its own. */
  readonly interface?: {
    /** Entry only: the loopback port that receives the connections captured on this interface. */
    readonly capturePort?: number;
    /** CIDRs of the interface's networks. The exit allows only sources in them, or any source if the list is empty. */
    readonly networks: readonly string[];
  };
  /** Present if the leg refuses all flows: the human-readable reason. */
  readonly refuse?: string;
}

/**
 * Converts the plan's services to legs. An entry leg is marked `isOut` if it refuses traffic, or if its exit does not
 * answer or has lost the network.
 */
export function legsOf({ services }: Pick<NetworkPlan, "services">, reports: ExitReports = new Map()): Leg[] {
  return services.map((service) => {
    const { service_id: serviceId, name, role, peer_id: peerId, routes, refuse } = service;
    const report = role === "entry" ? reports.get(peerId) : undefined;
    const isLost = report !== undefined && (!report.isAnswering || report.lostServiceIds.includes(serviceId));
    return {
      serviceId,
      name,
      role,
      peerId,
      routes,
      fullyTransparent: service.fully_transparent,
      limitBps: service.bandwidth_limit_mbps * 1_000_000,
      byRules: service.is_filtered === true,
      ...(service.is_limited && { isLimited: true }),
      isOut: role === "entry" && (isLost || refuse !== undefined),
      roundTripMs: report?.roundTripMs ?? 0,
      ...(service.interface === undefined ? {} : { interface: { networks: networksOf(service.interface) } }),
      ...(refuse === undefined ? {} : { refuse }),
    };
  });
}

/**
 * Whether a leg joins named networks. Both of its gateways then know the addresses of its clients and servers, unlike
 * the ends of a service.
 */
export const joinsNetworks = (leg: Leg): boolean => leg.byRules === true;

/** Returns the plan's matches. Matches that name the same address set share one array. */
export function matchesOf(access: NetworkPlan["access"]) {
  const sets = access?.address_sets.map((set) => set.flatMap((text) => parseCidr(text) ?? [])) ?? [];
  return (access?.matches ?? []).map(({ sources, destinations, ports, proxy, opens_host, service_id }) => ({
    /** `rules`, `host` for the host's own addresses, or the id of a service. */
    purpose: service_id ?? (opens_host ? "host" : "rules"),
    match: {
      sources: sets[sources] ?? [],
      destinations: sets[destinations] ?? [],
      ports: ports?.flatMap((text) => parsePorts(text) ?? []),
      isProxied: proxy !== false,
    },
  }));
}

/** Whether the host has to carry or to refuse any traffic. */
export function hasTraffic({ services, access, resolver }: NetworkPlan): boolean {
  const servesOwnSite = (access?.devices ?? access?.own_addresses ?? resolver) !== undefined;
  return services.length > 0 || (access?.captured.length ?? 0) > 0 || servesOwnSite;
}

/** The plan with every service refused for this reason, and without devices. */
export function refusingAll(plan: NetworkPlan, reason: string): NetworkPlan {
  const services = plan.services.map((service) => ({ ...service, refuse: service.refuse ?? reason }));
  return { ...plan, services, access: plan.access && { ...plan.access, devices: undefined } };
}

function networksOf({ ipv4_cidr, ipv6_cidr }: NonNullable<PlanService["interface"]>): string[] {
  return [ipv4_cidr, ipv6_cidr].flatMap((cidr) => networkOf(cidr ?? "") ?? []).map(formatCidr);
}
