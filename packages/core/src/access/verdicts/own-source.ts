/** Finds the address from which a gateway's own programs and its containers reach other sites. Pure. */

import { formatAddress, type IpAddress, isInCidr, networkOf } from "../../encoding/cidr.ts";
import type { PeerId } from "../../identity/id.ts";
import type { Traffic } from "../match.ts";
import type { GatewayAddress } from "../sites.ts";
import { gatewaysOfContainer } from "./containers.ts";
import type { Topology } from "./topology.ts";

/**
 * Returns the client's address as rules see it. On the way to another site's network, a gateway replaces an address of
 * its own by another that a rule allows. It also replaces an address outside its networks, such as its uplink's. It
 * replaces a container's address on the way to its own devices, too.
 */
export function ownSourceOf(traffic: Traffic, topology: Topology): IpAddress {
  const { access } = topology;
  const { source } = traffic;
  const { from, to, rules } = access.check(traffic);
  if (to === undefined || to.isInternet) return source;
  const ofContainer = gatewaysOfContainer(source, topology);
  const isContainer = ofContainer.length > 0;
  if (rules.length > 0 && !isContainer) return source;
  const isInLan = from !== undefined && !from.isInternet;
  const [owner, namesake] = isContainer ? ofContainer : hostsWith(source, isInLan, topology);
  if (owner === undefined || namesake !== undefined) return source;
  if (to.peer_ids.includes(owner) && !(isContainer && to.device !== undefined)) return source;
  // An imported client's file may route only the old server's subnet, so the server's address there comes first.
  const isImportedServer = ({ network: { cidr, own_prefix_length } }: GatewayAddress): boolean => {
    const subnet = own_prefix_length && networkOf(cidr.replace(/32$/, String(own_prefix_length)));
    return to.peer_ids.includes(owner) && Boolean(subnet && isInCidr(subnet, traffic.destination));
  };
  const own = access.gatewayAddresses
    .filter(({ host, network, cidr }) => host.peer_id === owner && !network.isInternet && cidr.family === source.family)
    .toSorted((a, b) => Number(isImportedServer(b)) - Number(isImportedServer(a)))
    .map(({ cidr }) => ({ family: cidr.family, value: cidr.network }));
  const allowed = own.find((one) => access.check({ ...traffic, source: one }).rules.length > 0);
  return allowed ?? (isInLan ? undefined : own[0]) ?? source;
}

function hostsWith(address: IpAddress, isInLan: boolean, { access }: Topology): PeerId[] {
  const hosts = isInLan
    ? access.gatewayAddresses.filter(({ cidr }) => isInCidr(cidr, address)).map(({ host }) => host)
    : access.hosts.filter(({ addresses }) => addresses.includes(formatAddress(address)));
  return hosts.map(({ peer_id }) => peer_id);
}
