import { type Cidr, formatAddress, formatCidr, isInCidr, parseAddress } from "../../base/addresses/cidr.ts";
import type { NetworkPlan } from "../contract/plan.ts";
import type { DesiredObjects, DesiredRoute, DesiredRule } from "../desired/desired.ts";
import type { HostInfo, HostRoute } from "../desired/host-info.ts";

/**
 * Policy routing for a host with several uplinks. The host's own packets leave through the uplink that has their source
 * address. Packets to a peer that have no source yet take the best uplink. Forwarded packets keep the host's routes.
 */

type Host = Pick<HostInfo, "links" | "routes">;

/** These rules come after the services' rules, which therefore take precedence. */
const PRIORITY = { source: 920, peers: 921 } as const;
const PEERS_TABLE = 60_900;
const owner = "uplinks";

/** Computes the routes and rules for the uplinks. Pure. */
export function uplinkRouting(plan: NetworkPlan, hostInfo: HostInfo): Pick<DesiredObjects, "routes" | "rules"> {
  const { uplinks = [] } = hostInfo;
  const rule = (family: 4 | 6, priority: number, table: number, source?: string): DesiredRule => ({
    family,
    priority,
    source,
    owner,
    // The reverse path filter also does its lookup with this interface, so a strict filter accepts the replies.
    inLink: "lo",
    action: `lookup ${table}`,
  });
  const tables = uplinks.toSorted().map((link, at) => ({ link, table: PEERS_TABLE + 1 + at }));
  const toPeers = uplinks.length === 0 ? [] : routesToPeers(plan, uplinks, hostInfo);
  return {
    routes: [...tables.flatMap(({ link, table }) => tableOf(link, table, uplinks, hostInfo)), ...toPeers],
    rules: [
      ...tables.flatMap(({ link, table }) =>
        addressesOf(link, hostInfo)
          .filter((source) => ownerOf(source, uplinks, hostInfo) === link)
          .map((source) => rule(familyOf(source), PRIORITY.source, table, source)),
      ),
      ...[...new Set(toPeers.map(({ family }) => family))].map((family) => rule(family, PRIORITY.peers, PEERS_TABLE)),
    ],
  };
}

export const familyOf = (address: string): 4 | 6 => (address.includes(":") ? 6 : 4);

/** Returns the interface's usable source addresses. */
export function addressesOf(name: string, { links }: Pick<Host, "links">): string[] {
  const addresses = links.find((link) => link.name === name)?.addresses ?? [];
  return addresses.flatMap(({ cidr, dadFailed }) =>
    dadFailed || /^(fe80:|169\.254\.)/.test(cidr) ? [] : cidr.replace(/\/.*/, ""),
  );
}

/**
 * Returns the uplink for packets with this source. If several uplinks have the address, returns the first working one
 * by name.
 */
export function ownerOf(address: string, uplinks: readonly string[], host: Host): string | undefined {
  const owners = uplinks.toSorted().filter((name) => addressesOf(name, host).includes(address));
  const works = (name: string): boolean =>
    host.links.some((link) => link.name === name && link.hasCarrier) && routesBy(name, host).length > 0;
  return owners.find(works) ?? owners[0];
}

/** The most specific of the routes that contain the address. */
export function routeTo(text: string, routes: readonly HostRoute[]): HostRoute | undefined {
  const address = parseAddress(text);
  const around = routes.filter(({ network }) => address !== undefined && isInCidr(network, address));
  return around.toSorted((a, b) => b.network.prefix - a.network.prefix)[0];
}

/**
 * Whether the route to the address leaves through an uplink. A peer in the LAN or behind another VPN keeps its route.
 */
export function isBehindUplinks(address: string, uplinks: readonly string[], { routes }: Host): boolean {
  const route = routeTo(address, routes);
  return route !== undefined && !isElsewhere(route, uplinks);
}

const isElsewhere = ({ network, links }: HostRoute, uplinks: readonly string[]): boolean =>
  network.prefix > 0 && !links.some((link) => uplinks.includes(link));

export const routesBy = (link: string, { routes }: Host): HostRoute[] =>
  routes.filter(({ links }) => links.includes(link));

/**
 * Builds an uplink's table from its own routes. The host's routes through interfaces that are not uplinks stay in
 * force.
 */
function tableOf(link: string, table: number, uplinks: readonly string[], host: Host): DesiredRoute[] {
  const own = routesBy(link, host).map((route) => routeBy(link, route, table, route.network));
  const thrown = host.routes
    .filter((route) => own.length > 0 && isElsewhere(route, uplinks))
    .map(({ network }): DesiredRoute => ({ ...placeOf(network, table), type: "throw" }));
  const byPlace = Map.groupBy([...own, ...thrown], ({ family, destination }) => `${family} ${destination}`);
  return [...byPlace.values()].flatMap((routes) => routes.slice(0, 1));
}

/** @param uplinks ordered from best to worst. */
function routesToPeers(plan: NetworkPlan, uplinks: readonly string[], host: Host): DesiredRoute[] {
  const named = [...plan.peers.flatMap((peer) => peer.addresses), ...plan.cluster_endpoints.map((one) => one.address)];
  const addresses = new Map(named.flatMap((text) => parseAddress(text) ?? []).map((one) => [formatAddress(one), one]));
  const ways = uplinks.map((link) => ({ link, routes: routesBy(link, host) }));
  return [...addresses].flatMap(([text, { family, value }]) => {
    if (!isBehindUplinks(text, uplinks, host)) return [];
    const single = { family, network: value, prefix: family === 4 ? 32 : 128 };
    const found = ways.flatMap(({ link, routes }) => {
      const route = routeTo(text, routes);
      return route === undefined ? [] : routeBy(link, route, PEERS_TABLE, single);
    });
    return found.slice(0, 1);
  });
}

function routeBy(link: string, { gateways }: HostRoute, table: number, destination: Cidr): DesiredRoute {
  const gateway = gateways?.[link];
  return { ...placeOf(destination, table), type: "unicast", link, ...(gateway === undefined ? {} : { gateway }) };
}

function placeOf(network: Cidr, table: number): Omit<DesiredRoute, "type"> {
  return { family: network.family, table, destination: network.prefix === 0 ? "default" : formatCidr(network), owner };
}
