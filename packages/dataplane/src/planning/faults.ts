import { formatCidr, networkOf } from "../addresses/cidr.ts";
import type { NetworkPlan } from "../contract/plan.ts";
import type { ServiceFault } from "./desired.ts";
import type { HostInfo } from "./host-info.ts";
import { connectedNetworksOf } from "./host-links.ts";

/** Faults of services that follow from the plan and the host's interfaces alone. */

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

/** Reports routes to networks that this host is directly connected to. Packets to those networks are not captured. */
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
