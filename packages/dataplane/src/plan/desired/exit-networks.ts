import { type Fault, fault } from "@arctic/core/faults";
import { overlaps } from "@arctic/core/match";
import { type Cidr, everything, formatCidr, Prefixes, parseCidr } from "../../base/addresses/cidr.ts";
import type { NetworkFaultCode } from "../contract/gateway-report.ts";
import { type ScopedFault, stopping } from "../contract/inspection.ts";
import { joinsNetworks, type Leg } from "../contract/legs.ts";
import { atThisSite, type OwnNetwork, type RouteTable } from "../contract/route-table.ts";
import { type HostConfig, type HostInfo, type HostRoute, uplinksOf } from "./host-info.ts";
import { connectedNetworksOf, type HostLink } from "./host-links.ts";
import { unroutedNetworks } from "./site.ts";

/**
 * Tracks the host's own networks that Arctic delivers packets into: the servers of its exits and devices, and the
 * clients of its entries. If the route to such a network disappears, those packets would take the default route
 * unencrypted. The data plane therefore remembers these networks as long as a leg leads there or starts there.
 */

const MAX_REMEMBERED = 4096;

/** Merges the host's current networks with the remembered networks, and drops networks that no leg uses. Pure. */
export function exitNetworksFrom(table: RouteTable, host: HostInfo): Cidr[] {
  const { routes, links } = host;
  const usable = routes.filter(({ network, links }) => network.prefix > 0 && links.length > 0);
  const forAll = usable.filter(({ selectors }) => selectors === undefined);
  const present = [...connectedNetworksOf(links), ...forAll].map(({ network }) => network);
  // Ignore a policy table's route if it lies inside a network that all packets can reach.
  const reached = new Prefixes(present);
  const isInner = ({ network }: HostRoute): boolean => reached.longestAround(network) !== undefined;
  const inner = new Set(usable.filter(isInner).map(({ network }) => formatCidr(network)));
  const others = [...usable.map(({ network }) => formatCidr(network)), ...stillRemembered(table, host, present)];
  const all = [...present, ...others.flatMap((text) => (inner.has(text) ? [] : (parseCidr(text) ?? [])))];
  const known = distinct(all.filter(({ prefix }) => prefix > 0));
  const ofExits = table
    .legsBy("exit")
    .flatMap((leg) => [...realDestinations(leg, table), ...(leg.interface ? [everything(4), everything(6)] : [])]);
  const destinations = [...ofExits, ...clientsOfEntries(table, host), ...lansOfDevices(table)];
  const served = new Prefixes(destinations);
  const own = new Prefixes(known);
  const around = new Set(destinations.flatMap((one) => own.longestAround(one) ?? []).map(formatCidr));
  return known
    .filter((network) => served.longestAround(network) !== undefined || around.has(formatCidr(network)))
    .slice(0, MAX_REMEMBERED)
    .sort((a, b) => a.family - b.family || Number(a.network - b.network) || a.prefix - b.prefix);
}

/**
 * Leaves out the remembered networks that lie in a current LAN, or in a current route that the plan names as this
 * site's. Their packets stay in the site, as after a host route is deleted or a subnet is widened.
 */
function stillRemembered(table: RouteTable, host: HostInfo, present: readonly Cidr[]): string[] {
  const ofExits = table.legsBy("exit").flatMap((leg) => realDestinations(leg, table));
  const named = new Prefixes(
    [...table.networks.map(({ real }) => real), ...ofExits].filter(({ prefix }) => prefix > 0),
  );
  const site = new Prefixes([...lansOf(host), ...present.filter((one) => named.longestAround(one) !== undefined)]);
  return host.exitNetworks
    .flatMap((text) => parseCidr(text) ?? [])
    .filter((network) => site.longestAround(network) === undefined)
    .map(formatCidr);
}

function lansOf(host: HostInfo): Cidr[] {
  const uplinks = uplinksOf(host);
  return connectedNetworksOf(host.links).flatMap(({ link, network }) => (uplinks.has(link.name) ? [] : network));
}

/** The networks that entries send replies to. If a service does not name its clients, they may be in any LAN. */
function clientsOfEntries(table: RouteTable, host: HostInfo): Cidr[] {
  const entries = table.legsBy("entry");
  const sources = entries.flatMap((leg) => [
    ...leg.routes.flatMap(({ source_cidr = "" }) => parseCidr(source_cidr) ?? (joinsNetworks(leg) ? [] : [undefined])),
    ...(leg.interface === undefined ? [] : [undefined]),
  ]);
  const named = sources.flatMap((source) => (source === undefined || source.prefix === 0 ? [] : source));
  if (named.length === sources.length) return [...named, ...table.clients.own];
  return [
    ...named,
    ...table.clients.own,
    ...lansOf(host),
    ...host.exitNetworks.flatMap((text) => parseCidr(text) ?? []),
  ];
}

/** The host's own networks, if its devices may send to them. */
function lansOfDevices({ networks, devices }: RouteTable): Cidr[] {
  if (devices.length === 0) return [];
  const ofDevices = new Set(devices.map(formatCidr));
  return networks.map(({ real }) => real).filter((real) => real.family === 4 && !ofDevices.has(formatCidr(real)));
}

/**
 * Returns the routes into the remembered networks: the current routes, and the last routes of each lost network. The
 * ruleset lets packets take these routes, so traffic resumes the moment that a route returns. An interface with a wider
 * route is left out, because the ruleset could not tell the two routes apart.
 */
export function expectedRoutesOf(remembered: readonly Cidr[], { routes, expectedRoutes = [] }: HostInfo): HostRoute[] {
  const networks = new Set(remembered.map(formatCidr));
  const routed = new Set(routes.map(({ network }) => formatCidr(network)));
  const lost = expectedRoutes.filter(({ network }) => !routed.has(formatCidr(network)));
  const hops = routes.flatMap(({ network, links }) => links.map((link) => ({ link, network })));
  const reachByLink = new Map<string, Prefixes>();
  for (const [link, own] of Map.groupBy(hops, ({ link }) => link))
    reachByLink.set(link, new Prefixes(own.map(({ network }) => network)));
  const hasWiderRoute = (link: string, { family, network, prefix }: Cidr): boolean =>
    reachByLink
      .get(link)
      ?.around({ family, value: network })
      .some((one) => one.prefix < prefix) === true;
  return [...routes, ...lost]
    .filter(({ network, selectors }) => selectors === undefined && networks.has(formatCidr(network)))
    .map(({ network, links }) => ({ network, links: links.filter((link) => !hasWiderRoute(link, network)) }));
}

export interface Losses {
  /** The networks that packets from other sites must not reach through a default route. */
  readonly guarded: readonly Cidr[];
  /** By the network's real address range. */
  readonly ofNetworks: ReadonlyMap<string, Fault<NetworkFaultCode>>;
  /** Pegasus reports the exits among these legs to their entries, which then use other exits. */
  readonly ofLegs: readonly ScopedFault<NetworkFaultCode>[];
}

/** The networks that this host cannot serve. @param remembered from {@link exitNetworksFrom}. */
export function lossesOf(table: RouteTable, remembered: readonly Cidr[], host: HostInfo, config: HostConfig): Losses {
  const unanswered = new Map(host.unansweredNetworks?.map((facts) => [facts.destination, facts]));
  const unrouted = [
    ...table.networks.map(({ real }) => real).filter((real) => unanswered.has(formatCidr(real))),
    ...unroutedNetworks(table, host),
  ];
  const guarded = distinct([...remembered, ...unrouted]);
  const own = new Prefixes(guarded);
  const connected = Map.groupBy(connectedNetworksOf(host.links), ({ network }) => formatCidr(network));
  const routes = host.routes.filter(({ network, selectors }) => network.prefix > 0 && selectors?.length !== 0);
  const routed = new Set(routes.map(({ network }) => formatCidr(network)));
  const lossOf = (destination: Cidr): Fault<NetworkFaultCode> | undefined => {
    const network = own.longestAround(destination);
    if (network === undefined) return undefined;
    const text = formatCidr(network);
    const links = connected.get(text)?.map(({ link }) => link) ?? [];
    if (links.length > 0) return linkLoss(links);
    const isPartlyRouted = unrouted.includes(destination) && routes.some((one) => overlaps(one.network, network));
    if (routed.has(text) || isPartlyRouted) return undefined;
    const facts = unanswered.get(text);
    if (facts !== undefined) return fault("no_route", { cause: "unanswered", ...facts });
    const cause = remembered.some((one) => formatCidr(one) === text) ? "lost" : "absent";
    return fault("no_route", { cause, destination: text });
  };
  const faultOf = ({ real, seen }: OwnNetwork): Fault<NetworkFaultCode> | undefined => {
    if (!config.hasInnerNamespace && real !== seen) return fault("no_namespace");
    return lossOf(real) ?? (host.yieldedNetworks?.has(formatCidr(real)) ? fault("twin_reaches_more") : undefined);
  };
  const ofNetworks = new Map<string, Fault<NetworkFaultCode>>();
  for (const network of table.networks) {
    const found = faultOf(network);
    if (found !== undefined) ofNetworks.set(formatCidr(network.real), found);
  }
  const named = new Prefixes(table.networks.map(({ real }) => real));
  const ofLegs = table.legs.flatMap((leg): ScopedFault<NetworkFaultCode>[] => {
    const { serviceId, role, routes: all } = leg;
    if (joinsNetworks(leg) && all.length === 0) return [stopping("exit", fault("no_namespace"), serviceId)];
    if (role === "entry") return [];
    const losses = realDestinations(leg, table).map((one) => {
      const network = joinsNetworks(leg) ? named.longestAround(one) : undefined;
      return network === undefined ? lossOf(one) : ofNetworks.get(formatCidr(network));
    });
    const found = losses.includes(undefined) ? undefined : losses[0];
    return found === undefined ? [] : [stopping("exit", found, serviceId)];
  });
  return { guarded, ofLegs, ofNetworks };
}

/** Returns a leg's destinations. A route without a destination leads to all addresses of its family. */
export function destinationsOf({ routes }: Pick<Leg, "routes">): Cidr[] {
  return routes.flatMap(
    ({ source_cidr = "", dest_cidr }) =>
      (dest_cidr === undefined ? everything(source_cidr.includes(":") ? 6 : 4) : parseCidr(dest_cidr)) ?? [],
  );
}

/** Leaves out a route to this host's devices, which have safeguards of their own. */
function realDestinations(leg: Leg, table: RouteTable): Cidr[] {
  const routes = leg.routes.filter(({ dest_cidr }) => dest_cidr !== undefined || !joinsNetworks(leg));
  return destinationsOf({ routes }).map((one) => ({
    ...one,
    network: atThisSite(table, { family: one.family, value: one.network }).value,
  }));
}

const distinct = (networks: readonly Cidr[]): Cidr[] => [
  ...new Map(networks.map((one) => [formatCidr(one), one])).values(),
];

function linkLoss(links: readonly HostLink[]): Fault<NetworkFaultCode> | undefined {
  const [first] = links;
  if (first === undefined || links.some(({ isUp, hasCarrier }) => isUp && hasCarrier)) return undefined;
  return fault("link_down", { cause: first.isUp ? "no_carrier" : "disabled", link: first.name });
}
