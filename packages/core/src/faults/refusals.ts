/** The reasons why a gateway refuses a flow, or leaves the flow to the host's own routes. */

import { advice, arctic, commandText } from "./remedy.ts";
import type { Facts, FaultTable } from "./table.ts";

type Source = Facts<"source">;
type Destination = Facts<"destination">;
type Ends = Source & Destination;

/** The class of a forbidden address, such as `multicast`. */
type Kind = Facts<"kind">;

const allowing = (from: string, to: string, ports: string) =>
  arctic("To allow it", "access", "allow", "--from", from, "--to", to, "--ports", ports);

export const REFUSAL_FAULTS = {
  families_differ: ({ source, destination }: Ends) =>
    `${source} and ${destination} are in different address families: give a source of the same family`,
  no_rule: {
    /** `from` and `to` are the ends of the suggested rule: a device's name, or else the address. */
    at_entry: ({ source, destination, ports, from, to }: Ends & Facts<"ports" | "from" | "to">) =>
      advice(
        `no access rule lets ${source} reach ${ports} of ${destination} from this host`,
        allowing(from, to, ports),
      ),
    at_exit: ({ source, destination, ports }: Ends & Facts<"ports">) =>
      `no access rule lets ${source} reach ${ports} of ${destination}`,
    by_service: ({ source, destination, ports, service }: Ends & Facts<"ports" | "service">) =>
      `no access rule lets ${source} reach ${ports} of ${destination}, and the service ${service} does not open it: add a rule, or for a device a route that names it`,
  },
  address_forbidden: {
    at_entry: ({ destination, kind }: Destination & Kind) =>
      `${destination} is ${kind}, and no service carries such traffic`,
    source: ({ source, kind }: Source & Kind) => `the source ${source} is ${kind}`,
    destination: ({ destination, kind }: Destination & Kind) => `the destination ${destination} is ${kind}`,
  },

  // At the entry
  allowed_within_site: () => "a rule allows it within this site",
  not_a_gateway: ({ destination }: Destination) => `this host is not a gateway for ${destination}`,
  destination_connected: ({ destination, cidr }: Destination & Facts<"cidr">) =>
    `this host is in the network ${cidr} itself, so it sends packets for ${destination} there directly: no service is needed, or the route must be more specific`,
  destination_unmapped: ({ destination }: Destination) =>
    `${destination} is valid only at its own site: use its mapped address, see arctic networks list`,
  destination_unknown: ({ destination }: Destination) =>
    `no network or service leads to ${destination}: add its LAN with arctic networks add CIDR --peer PEER`,
  source_not_routed: ({ source, destination, service, route }: Ends & Facts<"service" | "route">) =>
    `${service} leads to ${destination}, but its route ${route} does not cover the client ${source}: ${commandText(["arctic", "routes", "add", "--service", service])} --source-cidr NETWORK --dest-cidr NETWORK`,

  // At the exit. `via` is the id of the service or the peer through which the flow has arrived.
  service_unknown: ({ via }: Facts<"via">) => `service ${via} does not end here`,
  wrong_peer: ({ expected_id }: Facts<"expected_id">) => `the flow did not come from ${expected_id}`,
  transparency_differs: ({ via }: Facts<"via">) =>
    `the entry and the exit disagree about whether ${via} is transparent`,
  flow_not_routed: ({ via, source, destination }: Ends & Facts<"via">) =>
    `no route of ${via} leads from ${source} to ${destination}`,
  no_service_interface: ({ via }: Facts<"via">) => `${via} has no interface of its own`,
  source_outside_interface: ({ via, source }: Source & Facts<"via">) =>
    `${source} is in no network of the interface of ${via}`,
  source_is_host: ({ source }: Source) => `the source ${source} is this host itself`,
  source_not_allowed: ({ source }: Source) => `this host's exit_sources does not list ${source}`,
  source_is_local: {
    transparent: ({ source }: Source) =>
      `${source} lies in a network of this host, and exit_sources does not list it. If two sites have these addresses, map the client's network: arctic networks update NAME --as CIDR`,
    onward_by_rule: ({ source }: Source) =>
      `${source} lies in a network of this host, whose rules do not apply to traffic from other sites`,
  },
  /** `cluster_port` is empty unless the flow goes to one of the cluster's own ports. */
  destination_is_host: ({ destination, cluster_port }: Destination & Facts<"cluster_port">) =>
    `the destination ${destination} is this host itself${cluster_port && `, and port ${cluster_port} is the cluster's own`}: exit_allow_host there opens it`,
  gateway_not_named: ({ destination, ports, from, to }: Destination & Facts<"ports" | "from" | "to">) =>
    advice(`the destination ${destination} is this host itself, and a rule must name it`, allowing(from, to, ports)),
  destination_is_twin: ({ destination }: Destination) =>
    `${destination} is another gateway of this network, which controls access to its own addresses`,
  destination_not_allowed: ({ destination }: Destination) => `this host's exit_allow does not list ${destination}`,
  destination_in_lan: ({ destination, cidr }: Destination & Facts<"cidr">) =>
    `${destination} is in the exit's LAN ${cidr}, not on the internet: add it as a network`,
} satisfies FaultTable;
