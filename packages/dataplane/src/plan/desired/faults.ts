import { type FactsOf, type Fault, fault } from "@arctic/core/faults";
import { formatCidr, networkOf } from "../../base/addresses/cidr.ts";
import { type ScopedFault, stopping } from "../contract/inspection.ts";
import type { NetworkPlan } from "../contract/plan.ts";
import type { HostInfo } from "./host-info.ts";
import { connectedNetworksOf } from "./host-links.ts";

/** Faults of services that follow from the plan and the host's interfaces alone. */

/** Creates the fault that says why this host cannot set up its end of a service. */
export const notCarried = (facts: FactsOf<"traffic_not_carried">): Fault<"traffic_not_carried"> =>
  fault("traffic_not_carried", facts);

/** Services whose other end has no known Pegasus. */
export function tcpFaults(plan: NetworkPlan): ScopedFault[] {
  const peersById = new Map(plan.peers.map((peer) => [peer.peer_id, peer]));
  return plan.services.flatMap(({ service_id, peer_id }) => {
    const peer = peersById.get(peer_id);
    if (peer === undefined)
      return stopping("tcp", notCarried({ cause: "peer_unknown", unknown_id: peer_id }), service_id);
    if (peer.pegasus === undefined)
      return stopping("tcp", notCarried({ cause: "peer_without_pegasus", peer_name: peer.name }), service_id);
    return [];
  });
}

/** Reports routes to networks that this host is directly connected to. Packets to those networks are not captured. */
export function routeFaults(plan: NetworkPlan, { links }: HostInfo): ScopedFault[] {
  const linkByNetwork = new Map(
    connectedNetworksOf(links).map(({ link, network }) => [formatCidr(network), link.name]),
  );
  return plan.services
    .filter(({ role }) => role === "entry")
    .flatMap((service) =>
      service.routes.flatMap(({ dest_cidr: destination = "" }) => {
        const network = networkOf(destination);
        const link = network && linkByNetwork.get(formatCidr(network));
        if (link === undefined) return [];
        return stopping("route", notCarried({ cause: "route_connected", destination, link }), service.service_id);
      }),
    );
}
