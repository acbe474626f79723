import { formatPorts, hasPorts, type Traffic } from "@arctic/core/match";
import { type Cidr, formatAddress, formatCidr, isInCidr, parseCidr } from "../addresses/cidr.ts";
import { forbiddenKindOf } from "../addresses/forbidden-addresses.ts";
import { createAccessCheck } from "../contract/access.ts";
import { matchRoute, type Packet, type RankedRoute, type RoutedService, rankRoutes } from "../contract/match.ts";
import type { NetworkPlan, PlanRoute, PlanService } from "../contract/plan.ts";

/** Which service takes a client's packet at this entry, or why none does. */
export type Prediction =
  | { readonly type: "taken"; readonly service: PlanService; readonly route: PlanRoute }
  /** The reason, with what to do, for a person. */
  | { readonly type: "ignored"; readonly reason: string };

type Ranked = RankedRoute<RoutedService & { readonly service: PlanService }>;

/**
 * Predicts what the kernel's rules do with a packet that a client sends to this host. `connected` are the networks that this
 * host is connected to: they win against a route that is not more specific. `exits` has the state of the services' exits. Pure.
 */
export function predictService(
  plan: NetworkPlan,
  packet: Packet & Partial<Traffic>,
  connected: readonly Cidr[],
  exits: readonly Omit<RoutedService, "routes">[] = [],
): Prediction {
  const { source, destination } = packet;
  const to = formatAddress(destination);
  if (source.family !== destination.family)
    return ignored(`${formatAddress(source)} and ${to} belong to two families: give a source of the same family`);
  const kind = forbiddenKindOf(destination);
  if (kind !== undefined) return ignored(`${to} is ${kind}, and no service carries such traffic`);
  const exitByService = new Map(exits.map((exit) => [exit.serviceId, exit]));
  const traffic = { protocol: 0, ...packet };
  const isAllowed = createAccessCheck(plan.access)(traffic);
  const ranked: Ranked[] = rankRoutes(
    plan.services
      .filter(({ role, is_filtered }) => role === "entry" && (isAllowed || is_filtered !== true))
      .map((service) => ({
        ...exitByService.get(service.service_id),
        serviceId: service.service_id,
        routes: service.routes,
        isFiltered: service.is_filtered === true,
        service,
      })),
  );
  const leading = ranked.filter((route) => covers(route.destination, destination));
  const matching = leading.filter((route) => covers(route.source, source));
  const own = connected.filter((network) => isInCidr(network, destination)).sort((a, b) => b.prefix - a.prefix)[0];
  const usable = matching.filter((route) => own === undefined || own.prefix < (route.destination?.prefix ?? 0));
  const best = matchRoute(
    usable.map(({ service, route }) => ({ ...service, routes: [route] })),
    packet,
  );
  if (best !== undefined) return { type: "taken", service: best.service.service, route: best.route };
  if (own !== undefined)
    return ignored(
      `this host is in the network ${formatCidr(own)} itself, so it sends packets for ${to} there directly: no service is needed, or the route must be more specific`,
    );
  const isCaptured = plan.access?.captured.some(
    ({ source_cidr = "", dest_cidr }) =>
      covers(parseCidr(source_cidr), source) && covers(parseCidr(dest_cidr), destination),
  );
  return ignored(isCaptured === true ? denialText(traffic) : missText(leading, packet));
}

function denialText({ source, destination, protocol, port }: Traffic): string {
  const one = hasPorts(protocol) ? port : undefined;
  const ports = formatPorts({ protocol, first: one ?? 0, last: one ?? 65_535 });
  const [from, to] = [formatAddress(source), formatAddress(destination)];
  return `no access rule lets ${from} reach ${ports} of ${to} from this host: arctic access allow --from ${from} --to ${to} --ports ${ports}`;
}

/** Names the service that comes closest: one that leads there, but for other clients. */
function missText([near]: readonly Ranked[], { source, destination }: Packet): string {
  const [from, to] = [formatAddress(source), formatAddress(destination)];
  if (near === undefined)
    return `no service has a route to ${to}: arctic services create --target-peer PEER --dest-cidr NETWORK, or arctic routes add`;
  const { name } = near.service.service;
  return `${name} leads to ${to}, but its route ${routeText(near.route)} does not cover the client ${from}: arctic routes add --service ${name} --source-cidr NETWORK --dest-cidr NETWORK`;
}

/** `10.1.0.0/16 → 10.2.0.0/16`. */
export function routeText({ source_cidr, dest_cidr }: PlanRoute): string {
  return `${source_cidr ?? "any"} → ${dest_cidr ?? "any"}`;
}

function covers(side: Cidr | undefined, address: Packet["source"]): boolean {
  return side === undefined ? true : isInCidr(side, address);
}

function ignored(reason: string): Prediction {
  return { type: "ignored", reason };
}
