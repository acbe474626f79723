import { type Cidr, formatCidr, isInCidr, networkOf, parseCidr } from "../addresses/cidr.ts";
import type { NetworkPlan } from "../contract/plan.ts";
import type { ServiceFault } from "./desired.ts";
import type { HostInfo } from "./host-info.ts";
import { connectedNetworksOf, type HostLink } from "./host-links.ts";

/** Faults of services that follow from the plan and the host's links alone. */

/** Services whose other end has no known Pegasus. */
export function tcpFaults(plan: NetworkPlan): ServiceFault[] {
  const peersById = new Map(plan.peers.map((peer) => [peer.peer_id, peer]));
  return plan.services.flatMap((service): ServiceFault[] => {
    const peer = peersById.get(service.peer_id);
    const fault = (reason: string): ServiceFault[] => [{ serviceId: service.service_id, part: "tcp", reason }];
    if (peer === undefined) return fault(`nothing is known about its other end, ${service.peer_id}`);
    if (peer.pegasus === undefined)
      return fault(`${peer.name} has not announced its Pegasus port: is its data plane running?`);
    return [];
  });
}

/** Routes to networks that this host is connected to itself. Packets to them are not captured. */
export function routeFaults(plan: NetworkPlan, { links }: HostInfo): ServiceFault[] {
  const linkByNetwork = new Map(
    connectedNetworksOf(links).map(({ link, network }) => [formatCidr(network), link.name]),
  );
  return plan.services
    .filter(({ role }) => role === "entry")
    .flatMap((service) =>
      service.routes.flatMap(({ dest_cidr: destination }): ServiceFault[] => {
        const network = networkOf(destination ?? "");
        const link = network && linkByNetwork.get(formatCidr(network));
        if (link === undefined) return [];
        const reason = `its route to ${destination} has no effect, because this host is in that network itself, by ${link}`;
        return [{ serviceId: service.service_id, part: "route", reason }];
      }),
    );
}

/**
 * The exit services whose networks this host cannot reach, because its links into them are down or have no carrier. Pegasus
 * reports them to the entries, which then use other exits.
 */
export function lostExits({ services }: NetworkPlan, { links }: Pick<HostInfo, "links">): ServiceFault[] {
  const connected = connectedNetworksOf(links);
  return services.flatMap(({ service_id: serviceId, role, routes }): ServiceFault[] => {
    if (role !== "exit") return [];
    const destinations = routes.flatMap(({ dest_cidr }) => parseCidr(dest_cidr ?? "") ?? []);
    const lost = destinations.map((destination) => lostLinkTo(destination, connected));
    const [first] = lost;
    if (first === undefined || lost.includes(undefined) || destinations.length < routes.length) return [];
    const remedy = first.isUp ? "has no carrier: check its cable or switch" : `is down: ip link set ${first.name} up`;
    return [{ serviceId, part: "exit", reason: `${first.name}, the link into its network, ${remedy}` }];
  });
}

/** Undefined if a working link leads there, or if no link is in that network: then a router may lead there. */
function lostLinkTo(destination: Cidr, connected: readonly { link: HostLink; network: Cidr }[]): HostLink | undefined {
  const first = { family: destination.family, value: destination.network };
  const inside = connected
    .filter(({ network }) => network.prefix <= destination.prefix && isInCidr(network, first))
    .map(({ link }) => link);
  return inside.some(({ isUp, hasCarrier }) => isUp && hasCarrier) ? undefined : inside[0];
}
