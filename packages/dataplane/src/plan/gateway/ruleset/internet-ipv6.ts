/**
 * Keeps IPv6 from bypassing a rule to the IPv4 internet. A client's IPv4 address says nothing about its IPv6 addresses,
 * so the step refuses the IPv6 internet to the whole interface. Clients then fall back to IPv4 at once (RFC 8305).
 */
import { contains, overlaps } from "@arctic/core/match";
import { type Cidr, formatCidr, parseCidr } from "../../../base/addresses/cidr.ts";
import type { RouteTable } from "../../contract/route-table.ts";
import { type HostInfo, uplinksOf } from "../../desired/host-info.ts";
import { connectedNetworksOf, isPlainName } from "../../desired/host-links.ts";
import { DEVICE_LINK } from "../../desired/names.ts";
import { leadsOutward } from "../../desired/site.ts";
import type { TableParts } from "../../nftables/nft.ts";
import { addressIn } from "../../nftables/nft-objects.ts";
import { linkSet, OUR_LINKS } from "./expressions.ts";
import { step } from "./stages.ts";

type Host = Pick<HostInfo, "links" | "routes">;

/** Global unicast addresses (RFC 4291), and the prefixes under which NAT64 offers the IPv4 internet (RFC 6052, RFC 8215). */
const INTERNET = ["64:ff9b::/96", "64:ff9b:1::/48", "2000::/3"].map((text) => parseCidr(text) as Cidr);

/** Bounds the step on a host that has a routing daemon's full table. The routes into the site come first. */
const MAX_ROUTES = 512;

/** Builds the step. Returns undefined if no rule sends clients of this site to the whole IPv4 internet. Pure. */
export function internetIpv6Parts({ access }: Pick<RouteTable, "access">, host: Host): TableParts | undefined {
  const clients = (access?.captured ?? []).flatMap(({ source_cidr = "", dest_cidr }) =>
    dest_cidr === "0.0.0.0/0" ? (parseCidr(source_cidr) ?? []) : [],
  );
  const links = linksTo(clients, host);
  if (links.length === 0) return undefined;
  // As in IPv4, the host's routes that are more specific than the internet keep their traffic.
  const uplinks = uplinksOf(host);
  const routed = host.routes
    .filter(({ selectors }) => selectors === undefined)
    .filter(({ network }) => INTERNET.some((range) => range.prefix < network.prefix && contains(range, network)))
    .sort((a, b) => Number(leadsOutward(a, uplinks)) - Number(leadsOutward(b, uplinks)))
    .slice(0, MAX_ROUTES)
    .map(({ network }) => network);
  const rules = [
    `iifname != ${linkSet(links)} return`,
    `oifname ${OUR_LINKS} return`,
    "ct direction reply return",
    ...addressIn("daddr", routed).map((match) => `${match} return`),
    "meta l4proto tcp reject with tcp reset",
    "reject with icmpx type admin-prohibited",
  ];
  return { sets: [], chains: [step("internet_ipv6", rules, `ip6 daddr { ${INTERNET.map(formatCidr).join(", ")} }`)] };
}

/** Returns the interfaces behind which the clients are. An interface that is down has no routes, but keeps its addresses. */
function linksTo(clients: readonly Cidr[], host: Host): string[] {
  const routes = [
    ...connectedNetworksOf(host.links).map(({ link, network }) => ({ network, links: [link.name] })),
    ...host.routes.filter(({ network, selectors }) => network.prefix > 1 && selectors?.length !== 0),
  ];
  const links = clients.flatMap((client) => {
    const near = routes.filter(({ network }) => overlaps(network, client));
    const longest = Math.max(...near.map(({ network }) => (network.prefix <= client.prefix ? network.prefix : 0)));
    return near.filter(({ network }) => network.prefix >= longest).flatMap((route) => route.links);
  });
  return [...new Set(links)].filter((link) => link !== DEVICE_LINK && isPlainName(link)).sort();
}
