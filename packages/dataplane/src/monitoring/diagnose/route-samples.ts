import { overlaps } from "@arctic/core/match";
import { type Cidr, everything } from "../../base/addresses/cidr.ts";
import { withMapped } from "../../plan/contract/mapped-addresses.ts";
import { rankRoutes } from "../../plan/contract/match.ts";
import type { PlanService } from "../../plan/contract/plan.ts";
import type { RouteTable } from "../../plan/contract/route-table.ts";

/** Chooses the pairs of networks with which another program's firewall is probed for a service. */

export interface RouteSample {
  readonly source: Cidr;
  readonly destination: Cidr;
}

/** The most networks that are probed on each side of a leg between networks. */
const MOST_SAMPLES = 8;

/** Returns each route of a service. For a leg between networks, returns some of the pairs that the rules connect. */
export function routeSamples(service: PlanService, table: RouteTable | undefined): RouteSample[] {
  const { service_id: serviceId, is_filtered: byRules = false, role, peer_id, routes } = service;
  const ranked = rankRoutes([{ serviceId, routes, byRules }]);
  if (!byRules || table === undefined)
    return ranked.map(({ family, source = everything(family), destination = everything(family) }) => ({
      source,
      destination,
    }));
  const clients = samplesOf(role === "entry" ? table.clients.own : (table.clients.byPeer.get(peer_id) ?? []));
  return ranked
    .slice(0, MOST_SAMPLES)
    .flatMap((route) =>
      (route.source ? [route.source] : clients).flatMap((source) =>
        (route.destination ? [route.destination] : samplesOf(table.devices))
          .filter(({ family }) => family === source.family)
          .map((destination) => ({ source, destination })),
      ),
    )
    .filter(({ source, destination }) => {
      const forms = role === "entry" ? withMapped(table, [source]) : [source];
      return table.rules.some(
        ({ sources, destinations }) =>
          destinations.some((one) => overlaps(one, destination)) &&
          sources.some((one) => forms.some((form) => overlaps(one, form))),
      );
    });
}

/** The first networks, and one single address for all devices. */
function samplesOf(networks: readonly Cidr[]): Cidr[] {
  const isSingle = ({ family, prefix }: Cidr): boolean => family === 4 && prefix === 32;
  return [...networks.filter((one) => !isSingle(one)).slice(0, MOST_SAMPLES), networks.find(isSingle) ?? []].flat();
}
