/**
 * Finds the connections of rules that a service ends. A service's route can win over the route of a rule, and lead to a
 * gateway that neither has the server's network nor passes the connection on. Pure.
 */

import { type Access, isCarried, overlaps, type ResolvedRule, type Site } from "@arctic/core/access";
import type { Cidr } from "@arctic/core/cidr";
import { formsOf, isAt, liveTerms, type ServiceTerms, type Way, waysOf } from "./service-openings.ts";
import type { RecordView } from "./view.ts";

export interface Diversion {
  readonly service: string;
  readonly rule: ResolvedRule;
  readonly from: Site;
  readonly to: Site;
}

/** @param services all services of the cluster, one of which may lead on from this service's target */
export function diversionsBy(service: ServiceTerms, services: readonly ServiceTerms[], access: Access): Diversion[] {
  const { source_peer_id: source, target_peer_id: target } = service;
  // A host without networks leaves the connection to its own routes.
  if (!access.networks.some((site) => isAt(site, target))) return [];
  const strays = access.networks.filter((site) => !site.isInternet && !isAt(site, source) && !isAt(site, target));
  const isCarriedOn = (site: Site) =>
    services.some(
      (other) =>
        other.source_peer_id === target &&
        routesOf(other).some(({ destination }) => overlaps(destination, site.addresses)),
    );
  const found = routesOf(service).flatMap((way) => {
    const servers = new Set(strays.filter((site) => winsOver(way, site.addresses) && !isCarriedOn(site)));
    if (servers.size === 0) return [];
    const isClient = (site: Site) =>
      isAt(site, source) && formsOf(site, source).some((one) => overlaps(one, way.source));
    return access.rules.flatMap((rule) => {
      const clients = networksWithin(rule.from, way.source).filter(isClient);
      const reached = networksWithin(rule.to, way.destination).filter((site) => servers.has(site));
      return clients.flatMap((from) =>
        reached.filter((to) => isCarried(from, to)).map((to) => ({ service: service.name, rule, from, to })),
      );
    });
  });
  return [...new Map(found.map((one) => [`${one.rule.name} ${one.from.name} ${one.to.name}`, one])).values()];
}

const diversionsByTerms = new WeakMap<object, Map<string, Diversion[]>>();

/** Returns the diversions of one rule by the cluster's services. */
export function diversionsOf(peer: RecordView, rule: string): readonly Diversion[] {
  const services = liveTerms(peer);
  const all = () => services.flatMap((service) => diversionsBy(service, services, peer.policy.access));
  const byRule = diversionsByTerms.get(services) ?? Map.groupBy(all(), (one) => one.rule.name);
  diversionsByTerms.set(services, byRule);
  return byRule.get(rule) ?? [];
}

const routesOf = (service: ServiceTerms): Way[] => waysOf({ ...service, requires_interface: false });

/** As in the data plane, a route with a source wins, and otherwise the longer destination. The service wins a tie. */
function winsOver({ source, destination }: Way, network: Cidr): boolean {
  return overlaps(destination, network) && (source.prefix > 0 || destination.prefix >= network.prefix);
}

function networksWithin(side: ResolvedRule["from"], cidr: Cidr): Site[] {
  return side.flatMap(({ networks, addresses }) =>
    addresses.some((one) => overlaps(one, cidr)) ? networks : networks.filter((site) => site.as !== undefined),
  );
}
