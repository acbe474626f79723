/** Finds the address from which a gateway's own programs reach other sites. Pure. */

import { formatAddress, type IpAddress } from "../encoding/cidr.ts";
import type { Access } from "./access.ts";
import type { Traffic } from "./match.ts";

/**
 * Returns the client's address as rules see it. On the way to another site's network, a gateway replaces an address of
 * its own that lies outside its networks, such as its uplink's. It prefers an address that a rule allows.
 */
export function ownSourceOf(traffic: Traffic, access: Access): IpAddress {
  const { source } = traffic;
  const { from, to } = access.check(traffic);
  if (to === undefined || to.isInternet || (from !== undefined && !from.isInternet)) return source;
  const [owner, namesake] = access.hosts.filter(({ addresses }) => addresses.includes(formatAddress(source)));
  if (owner === undefined || namesake !== undefined || to.peer_ids.includes(owner.peer_id)) return source;
  const own = access.gatewayAddresses
    .filter(({ host, network, cidr }) => host === owner && !network.isInternet && cidr.family === source.family)
    .map(({ cidr }) => ({ family: cidr.family, value: cidr.network }));
  return own.find((one) => access.check({ ...traffic, source: one }).rules.length > 0) ?? own[0] ?? source;
}
