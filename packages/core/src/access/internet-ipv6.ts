/**
 * What a rule to the whole IPv4 internet means for IPv6. The clients' gateway refuses the IPv6 internet on their
 * interface, unless another router carries that traffic. Pure.
 */

import { type Cidr, formatCidr, networkOf, parseCidr } from "../encoding/cidr.ts";
import { type Fault, fault } from "../faults/fault.ts";
import type { PeerId } from "../identity/id.ts";
import { type Access, isCarried, type ResolvedRule } from "./access.ts";
import type { Gateway, Gateways } from "./gateways.ts";
import { contains, overlaps } from "./match.ts";
import { atItsSite } from "./matches-at-gateway.ts";
import type { Site } from "./sites.ts";

/** The global unicast addresses of IPv6 (RFC 4291). */
const GLOBAL_IPV6: Cidr = { family: 6, network: 1n << 125n, prefix: 3 };

/** Returns a rule for which the gateway `peer` keeps an IPv6 network from its uplink. */
export function ruleClosingUplink(lan: Site, peer: PeerId, access: Access, gateways: Gateways): string | undefined {
  const links = linksTo(lan, gateways(peer));
  const isBeside = (client: Site): boolean =>
    client.peer_ids.includes(peer) && linksTo(client, gateways(peer)).some((link) => links.includes(link));
  return access.rules.find((rule) => internetClientsOf(rule).some(({ client }) => isBeside(client)))?.name;
}

/** Reports the LANs with a global IPv6 prefix whose gateway stands beside their router. Their IPv6 does not pass the gateway. */
export function ipv6Bypasses(rule: ResolvedRule, gateways: Gateways): Fault[] {
  return internetClientsOf(rule).flatMap(({ client, internet }) =>
    client.peer_ids
      .map(gateways)
      .flatMap((gateway) => {
        const names = linksTo(client, gateway);
        return gateway.links.filter(({ name, has_router }) => has_router && names.includes(name));
      })
      .flatMap(({ addresses }) => addresses.flatMap((text) => networkOf(text) ?? []))
      .filter((prefix) => prefix.prefix < 128 && contains(GLOBAL_IPV6, prefix))
      .map((prefix) => fault("rule_ipv6_bypass", { from: client.name, prefix: formatCidr(prefix), to: internet.name })),
  );
}

/** Returns the LANs from which a rule leads to the whole IPv4 internet at another site. */
function internetClientsOf({ from, to }: ResolvedRule): { client: Site; internet: Site }[] {
  const internet = to
    .filter(({ selector }) => (parseCidr(selector)?.prefix ?? 0) === 0)
    .map(({ networks }) => networks[0])
    .find((network) => network?.isInternet && network.addresses.family === 4);
  if (internet === undefined) return [];
  return [...new Set(from.flatMap(({ networks }) => networks))]
    .filter((client) => client.device === undefined && isCarried(client, internet))
    .map((client) => ({ client, internet }));
}

/** Returns the names of the gateway's interfaces that lead to a LAN. */
function linksTo(lan: Site, { links, routes = [] }: Gateway): (string | undefined)[] {
  const real = atItsSite(lan.addresses, lan);
  const leadsThere = (text: string): boolean => [networkOf(text) ?? []].flat().some((one) => overlaps(one, real));
  const connected = links.filter(({ addresses }) => addresses.some(leadsThere)).map(({ name }) => name);
  return connected.length > 0 ? connected : routes.filter(({ cidr }) => leadsThere(cidr)).map(({ link }) => link);
}
