/**
 * Rewrites a plan for the data plane of 0.8, so that a host whose agent is upgraded first still takes changes. That data
 * plane needs a route for each pair of networks, and knows no limits of services, no restricted resolver and no keepalives
 * for devices. Pure.
 */

import type { NetworkPlan, PlanRoute, PlanService } from "@arctic/dataplane/internal/plan";

/** More routes would exceed the 4 MiB that the data plane reads. */
const MOST_ROUTES = 40_000;

/** Throws if the plan has too many pairs. */
export function planAtLevel1(plan: NetworkPlan): NetworkPlan {
  const { clients, ...access } = plan.access ?? ({} as NonNullable<NetworkPlan["access"]>);
  if (plan.access !== undefined) access.networks = access.networks.map(({ router_routes: _, ...network }) => network);
  if (access.devices !== undefined)
    access.devices = { ...access.devices, peers: access.devices.peers.map(({ keepalive_s: _, ...peer }) => peer) };
  const {
    restricted: _,
    only_devices: __,
    ...resolver
  } = plan.resolver ?? ({} as NonNullable<NetworkPlan["resolver"]>);
  const devices = plan.access?.devices?.peers.flatMap(({ cidrs }) => cidrs) ?? [];
  const keyOf = ({ role, peer_id }: PlanService, source: string | undefined, destination: string | undefined) =>
    `${role} ${peer_id} ${source} ${destination}`;
  const explicit = new Set(
    plan.services
      .filter(({ is_filtered }) => is_filtered)
      .flatMap((service) => service.routes.map((route) => keyOf(service, route.source_cidr, route.dest_cidr))),
  );
  let count = 0;
  const pairsOf = (service: PlanService, route: PlanRoute): PlanRoute[] => {
    const all = (service.role === "entry" ? clients?.own : clients?.by_peer[service.peer_id]) ?? [];
    const sources = route.source_cidr
      ? [route.source_cidr]
      : all.filter((source) => !explicit.has(keyOf(service, source, route.dest_cidr)));
    const destinations = route.dest_cidr ? [route.dest_cidr] : devices;
    count += sources.length * destinations.length;
    if (count > MOST_ROUTES) throw new Error(`the plan has more than ${MOST_ROUTES} pairs of networks`);
    return sources.flatMap((source_cidr) =>
      destinations
        .filter((dest_cidr) => dest_cidr.includes(":") === source_cidr.includes(":"))
        .map((dest_cidr) => ({ ...route, source_cidr, dest_cidr })),
    );
  };
  const services = plan.services.map(({ is_limited: _, ...service }) => {
    if (!service.is_filtered) return service;
    const routes = service.routes.flatMap((route) => pairsOf(service, route));
    return { ...service, routes: routes.map((route, at) => ({ ...route, route_id: at + 1 })) };
  });
  return {
    ...plan,
    services,
    ...(plan.access && { access: { ...access, matches: access.matches.filter(({ service_id }) => !service_id) } }),
    ...(plan.resolver && { resolver }),
  };
}
