/** The reasons why a host cannot set up its end of a service. In the sentences, "its" refers to the service. */

import type { Facts, FaultTable } from "./table.ts";

const OF_PEER = {
  peer_unknown: ({ unknown_id }: Facts<"unknown_id">) => `nothing is known about its other end, ${unknown_id}`,
  peer_without_pegasus: ({ peer_name }: Facts<"peer_name">) =>
    `${peer_name} has not announced its Pegasus port: is its data plane running?`,
  peer_without_tunnel: ({ peer_name }: Facts<"peer_name">) =>
    `${peer_name} has no tunnel, because it lacks WireGuard or its data plane has never run: run "arctic-dataplane check" there`,
  peer_without_address: ({ peer_name }: Facts<"peer_name">) => `no address of ${peer_name} is known`,
  vni_taken: ({ vni, other_peer_id }: Facts<"vni" | "other_peer_id">) =>
    `its tunnel number ${vni} is also used by ${other_peer_id}: bootstrap one of the two peers again`,
};

const OF_HOST = {
  too_many_services: () => "this host has the maximum number of services or peers: delete some",
  no_ipv6: () =>
    "the tunnel needs IPv6 inside, and this host's kernel has none: remove ipv6.disable=1 from its command line and restart the host. The setting net.ipv6.conf.all.disable_ipv6=1 keeps IPv6 off on the host's own interfaces",
  foreign_link: ({ link }: Facts<"link">) =>
    `an interface named ${link} already exists and belongs to another program: remove it or give it another name`,
  route_connected: ({ destination, link }: Facts<"destination" | "link">) =>
    `its route to ${destination} has no effect, because this host is in that network itself, on ${link}. If two sites have these addresses, map the other site's network: arctic networks update ${destination} --as CIDR`,
};

const NAME_PARENT = "specify the parent interface with arctic services update SERVICE --interface-parent INTERFACE";

const withoutLease =
  (advice: string) =>
  ({ link, parent }: Facts<"link" | "parent">) =>
    `its interface ${link} has no address yet from DHCP on ${parent}: ${advice}`;

const OF_INTERFACE = {
  no_capture_port: () => "no loopback port is left for its interface: delete services with interfaces",
  name_taken: ({ link }: Facts<"link">) =>
    `its interface's name ${link} is also used by another service: create the service again`,
  address_on_host: ({ cidr, link }: Facts<"cidr" | "link">) =>
    `${cidr} is already an address of ${link}: give its interface another address`,
  /** `mac` is empty if the other host's MAC is unknown. */
  address_on_lan: ({ address, mac }: Facts<"address" | "mac">) =>
    `${address} belongs to another host on the LAN${mac && `, whose MAC is ${mac}`}: give its interface another address`,
  no_lease: withoutLease("is there a DHCP server?"),
  no_dhcp_client: withoutLease("this host has no DHCP client: install the package busybox"),
  parent_ambiguous: ({ links }: Facts<"links">) =>
    `its interface uses DHCP, and this host cannot tell which interface is on its LAN (it has ${links || "none"}): ${NAME_PARENT}`,
  parent_not_found: ({ address }: Facts<"address">) =>
    `no interface of this host is in the network of ${address}: ${NAME_PARENT}`,
  parent_absent: ({ parent }: Facts<"parent">) =>
    `this host has no interface ${parent}, the parent of the service's interface`,
  parent_down: ({ parent }: Facts<"parent">) =>
    `${parent}, the parent of its interface, is down: ip link set ${parent} up`,
};

export const SERVICE_FAULTS = {
  traffic_not_carried: { ...OF_PEER, ...OF_HOST, ...OF_INTERFACE },
  /** The plan tells the data plane to refuse the service. `refusal` is the text of the plan's field `refuse`. */
  service_refused: ({ refusal }: Facts<"refusal">) => refusal,
} satisfies FaultTable;
