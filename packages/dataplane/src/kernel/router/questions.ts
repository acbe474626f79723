/** What a gateway must find out about the router through which it reaches the internet. Pure. */

import { contains, overlaps } from "@arctic/core/match";
import { type Cidr, type IpAddress, isInCidr, parseAddress, parseCidr } from "../../base/addresses/cidr.ts";
import type { OwnNetwork, RouteTable } from "../../plan/contract/route-table.ts";
import type { HostInfo } from "../../plan/desired/host-info.ts";
import { addressesOn, connectedNetworksOf } from "../../plan/desired/host-links.ts";
import { lanRoutersOf } from "../../plan/gateway/routing/lan-routers.ts";
import { routedLansOf } from "../../plan/gateway/ruleset/lan-routers.ts";

/** Limits the probes of a round, and the commands of a remedy. */
const MOST_DESTINATIONS = 30;

export interface Router {
  readonly address: string;
  readonly link: string;
  readonly subnet: Cidr;
  /** This host's address in the subnet. */
  readonly via: IpAddress;
}

export interface Questions {
  readonly router: Router;
  /** The host's networks to which only its default route leads. Do they lie behind the router? */
  readonly distant: readonly OwnNetwork[];
  /** False if the host has no address in any of its networks. */
  readonly isAtItsSite: boolean;
  /** The networks whose machines send their packets to the router. */
  readonly lans: readonly Cidr[];
  /** Does the router pass their packets for these addresses to this host? */
  readonly destinations: readonly Cidr[];
  /** The clients that a rule sends to the internet. Do they use this host as their default router? */
  readonly internetClients: readonly Cidr[];
  /** The LANs whose servers reply through the router, with their mapped addresses. */
  readonly unmasqueraded: readonly Cidr[];
  /** The host's own addresses. */
  readonly own: readonly IpAddress[];
}

/** Returns undefined if there is nothing to find out. Only IPv4 is examined. */
export function questionsOf(table: RouteTable, host: Pick<HostInfo, "links" | "routes">): Questions | undefined {
  const router = routerOf(host);
  if (router === undefined || table.access === undefined) return undefined;
  const own = host.links.flatMap(addressesOn);
  const assigned = new Set(table.access.own_addresses?.map((cidr) => parseAddress(cidr.replace(/\/.*/, ""))?.value));
  const networks = table.networks.filter(
    ({ real }) => real.family === 4 && !assigned.has(real.network) && !table.devices.some((one) => contains(one, real)),
  );
  const hasAddress = ({ real }: OwnNetwork): boolean => own.some((address) => isInCidr(real, address));
  const hasRoute = ({ real }: OwnNetwork): boolean =>
    host.routes.some(({ network }) => network.prefix > 0 && overlaps(network, real));
  const beside = table.access.networks.filter(({ router_routes }) => router_routes !== undefined);
  const lans = ipv4Among(beside.map(({ cidr }) => cidr));
  const toInternet = table.access.captured.filter(({ dest_cidr }) => dest_cidr === "0.0.0.0/0");
  const questions = {
    distant: networks.filter((one) => !hasAddress(one) && !hasRoute(one)),
    destinations: ipv4Among(beside.flatMap(({ router_routes = [] }) => router_routes)).slice(0, MOST_DESTINATIONS),
    internetClients: ipv4Among(toInternet.flatMap(({ source_cidr }) => source_cidr ?? []))
      .filter((clients) => clients.prefix < 32 || clients.network !== router.via.value)
      .filter((clients) => lans.some((lan) => contains(lan, clients))),
  };
  if (Object.values(questions).every((list) => list.length === 0)) return undefined;
  const unmasqueraded = routedLansOf(table, lanRoutersOf(table, host)).map(({ network }) => network.seen);
  return { ...questions, router, lans, unmasqueraded, own, isAtItsSite: networks.some(hasAddress) };
}

const ipv4Among = (texts: readonly string[]): Cidr[] =>
  [...new Set(texts)].flatMap((text) => parseCidr(text) ?? []).filter(({ family }) => family === 4);

export function routerOf({ links, routes }: Pick<HostInfo, "links" | "routes">): Router | undefined {
  const main = routes.find(({ network, selectors }) => network.family === 4 && network.prefix === 0 && !selectors);
  const [link, address = ""] = Object.entries(main?.gateways ?? {})[0] ?? [];
  const next = parseAddress(address);
  const connected = connectedNetworksOf(links).find(
    (one) => one.link.name === link && next && isInCidr(one.network, next),
  );
  const via = connected && addressesOn(connected.link).find((one) => isInCidr(connected.network, one));
  return via && { address, link: connected.link.name, subnet: connected.network, via };
}
