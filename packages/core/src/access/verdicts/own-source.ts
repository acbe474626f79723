/** Finds the address from which a gateway's own programs and its containers reach other sites. Pure. */

import { formatAddress, type IpAddress, isInCidr } from "../../encoding/cidr.ts";
import type { PeerId } from "../../identity/id.ts";
import type { Traffic } from "../match.ts";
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
  const own = access.gatewayAddresses
    .filter(({ host, network, cidr }) => host.peer_id === owner && !network.isInternet && cidr.family === source.family)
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
