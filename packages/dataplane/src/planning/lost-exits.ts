import { type Cidr, isInCidr, networkOf, parseCidr } from "../addresses/cidr.ts";
import type { NetworkPlan } from "../contract/plan.ts";
import type { ServiceFault } from "./desired.ts";
import type { HostInfo } from "./host-info.ts";
import type { HostLink } from "./host-links.ts";

/**
 * The exit services whose networks this host cannot reach, because its links into them are down or have no carrier. Pegasus
 * tells the entries, which then use other exits.
 */
export function lostExits({ services }: NetworkPlan, { links }: Pick<HostInfo, "links">): ServiceFault[] {
  const foreign = links.filter((link) => !link.isOurs && !link.isLoopback);
  return services.flatMap(({ service_id: serviceId, role, routes }): ServiceFault[] => {
    if (role !== "exit") return [];
    const destinations = routes.flatMap(({ dest_cidr }) => parseCidr(dest_cidr ?? "") ?? []);
    const lost = destinations.map((destination) => lostLinkTo(destination, foreign));
    const [first] = lost;
    if (first === undefined || lost.includes(undefined) || destinations.length < routes.length) return [];
    const remedy = first.isUp ? "has no carrier: check its cable or switch" : `is down: ip link set ${first.name} up`;
    return [{ serviceId, part: "exit", reason: `${first.name}, the link into its network, ${remedy}` }];
  });
}

/** Undefined if a working link leads there, or if no link is in that network: then a router may lead there. */
function lostLinkTo(destination: Cidr, links: readonly HostLink[]): HostLink | undefined {
  const inside = links.filter(({ addresses }) =>
    addresses.some(({ cidr }) => {
      const network = networkOf(cidr);
      const first = { family: destination.family, value: destination.network };
      return network !== undefined && network.prefix <= destination.prefix && isInCidr(network, first);
    }),
  );
  return inside.some(({ isUp, hasCarrier }) => isUp && hasCarrier) ? undefined : inside[0];
}
