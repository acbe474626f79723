/** Finds the address from which a gateway's own programs reach other sites. Pure. */

import { formatAddress, type IpAddress, isInCidr } from "../../encoding/cidr.ts";
import type { Access } from "../access.ts";
import type { Traffic } from "../match.ts";

/**
 * Returns the client's address as rules see it. On the way to another site's network, a gateway replaces an address of
 * its own by another that a rule allows. It also replaces an address outside its networks, such as its uplink's.
 */
export function ownSourceOf(traffic: Traffic, access: Access): IpAddress {
  const { source } = traffic;
  const { from, to, rules } = access.check(traffic);
  if (to === undefined || to.isInternet || rules.length > 0) return source;
  const isInLan = from !== undefined && !from.isInternet;
  const [owner, namesake] = isInLan
    ? access.gatewayAddresses.filter(({ cidr }) => isInCidr(cidr, source)).map(({ host }) => host)
    : access.hosts.filter(({ addresses }) => addresses.includes(formatAddress(source)));
  if (owner === undefined || namesake !== undefined || to.peer_ids.includes(owner.peer_id)) return source;
  const own = access.gatewayAddresses
    .filter(({ host, network, cidr }) => host === owner && !network.isInternet && cidr.family === source.family)
    .map(({ cidr }) => ({ family: cidr.family, value: cidr.network }));
  const allowed = own.find((one) => access.check({ ...traffic, source: one }).rules.length > 0);
  return allowed ?? (isInLan ? undefined : own[0]) ?? source;
}
