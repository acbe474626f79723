import { type Cidr, type IpAddress, maskAddress, parseCidr } from "../../base/addresses/cidr.ts";
import { slotNumber, slotsOf } from "../../base/addresses/client-hash.ts";
import type { PlanRoute } from "./plan.ts";

/** Orders routes, and finds those of a packet by its source and destination. */

export interface RoutedService {
  readonly serviceId: string;
  readonly routes: readonly PlanRoute[];
  /**
   * Whether the service's exit is currently unusable. Other services with a route between the same networks are
   * preferred.
   */
  readonly isOut?: boolean;
  /** The path's round-trip time. It decides between exits of equal priority. */
  readonly roundTripMs?: number;
  /** Whether the routes join named networks, and so get their ports from the access rules. */
  readonly byRules?: boolean;
}

/** The addresses of a packet or flow. If their families differ, nothing matches. */
export interface Packet {
  readonly source: IpAddress;
  readonly destination: IpAddress;
}

export interface RouteMatch<S extends RoutedService> {
  readonly service: S;
  readonly route: PlanRoute;
}

/**
 * The protocols and ports that a route carries: `all`, or those that the access rules have `allowed` between a
 * connection's addresses. Routes share the rules, because a copy for each route would grow with every pair of networks.
 */
export type RoutePorts = "all" | "allowed";

export const portsOfRoutes = ({ byRules }: RoutedService): RoutePorts => (byRules === true ? "allowed" : "all");

export interface RankedRoute<S extends RoutedService> extends RouteMatch<S>, RouteNetworks {}

interface RouteNetworks {
  readonly family: 4 | 6;
  readonly class: RouteClass;
  readonly ports: RoutePorts;
  /** The class and the prefix lengths, combined into one number. A smaller number is more specific. */
  readonly place: number;
  /** The network addresses as text. */
  readonly key: string;
  readonly source?: Cidr | undefined;
  readonly destination?: Cidr | undefined;
}

/** From the most to the least specific. */
export type RouteClass = "source_and_destination" | "source" | "destination";

const CLASS_ORDER: Readonly<Record<RouteClass, number>> = { source_and_destination: 0, source: 1, destination: 2 };

/** What the routes of one hash table have in common. */
export interface RouteKind {
  /** Undefined if the routes do not restrict the destination. */
  readonly destinationLength: number | undefined;
  readonly ports: RoutePorts;
}

/** Returns the alternative routes for a packet, with the preferred route first. Skips routes that are not usable. */
export type Matcher<S extends RoutedService> = (
  packet: Packet,
  isUsable?: (kind: RouteKind) => boolean,
) => readonly RouteMatch<S>[];

/**
 * Sorts all routes that can match, most specific first: source and destination, then source only, then destination
 * only. Within a class the longer destination prefix wins, then the longer source prefix.
 *
 * Routes between the same networks are alternatives. They are ordered by: a usable exit, higher priority, having a
 * weight, shorter round-trip time, older service, and lower route id.
 *
 * A route with the rules' ports ranks by its destination alone, after the routes with all ports to that destination.
 * If it has no destination, it leads to devices, and ranks like a route to one IPv4 address.
 * Other routes that have no network, mix two families or are not in canonical form never match and are left out.
 */
export function rankRoutes<S extends RoutedService>(services: readonly S[]): RankedRoute<S>[] {
  const ranked = services.flatMap((service) =>
    service.routes.flatMap((route): RankedRoute<S>[] => {
      const networks = networksOf(route, portsOfRoutes(service));
      return networks === undefined ? [] : [{ service, route, ...networks }];
    }),
  );
  return ranked.sort(compareRoutes);
}

/**
 * Builds one hash table per combination of family, class and prefix lengths. The matcher searches the most specific
 * table first.
 * @param narrow returns those of the routes with the rules' ports that match a packet in the addresses that they omit
 */
export function matcherOf<S extends RoutedService>(
  ranked: readonly RankedRoute<S>[],
  narrow: (routes: readonly RouteMatch<S>[], packet: Packet) => readonly RouteMatch<S>[] = (routes) => routes,
): Matcher<S> {
  const tables = tablesFrom(ranked);
  return (packet, isUsable) => {
    if (packet.source.family !== packet.destination.family) return [];
    for (const table of tables) {
      if (table.family !== packet.source.family || isUsable?.(table) === false) continue;
      const found = table.alternativesByKey.get(keyOf(packet, table.destinationLength, table.sourceLength));
      if (found === undefined) continue;
      const routes = table.ports === "all" ? orderFor(packet.source, found) : narrow(found.all, packet);
      if (routes.length > 0) return routes;
    }
    return [];
  };
}

/** Groups ranked routes between the same networks. The groups and their routes keep the order. */
export function alternativesIn<S extends RoutedService>(
  ranked: readonly RankedRoute<S>[],
): (readonly [RankedRoute<S>, ...RankedRoute<S>[]])[] {
  const groups = new Map<string, [RankedRoute<S>, ...RankedRoute<S>[]]>();
  for (const route of ranked) {
    const key = `${route.family} ${route.place} ${route.key}`;
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [route]);
    else group.push(route);
  }
  return [...groups.values()];
}

/** Returns the services that have a route between the same networks as another route. */
export function contested<S extends RoutedService>(services: readonly S[]): ReadonlySet<S> {
  const alternatives = alternativesIn(rankRoutes(services)).filter(({ length }) => length > 1);
  return new Set(alternatives.flat().map(({ service }) => service));
}

/**
 * Returns the alternative for each hash value of a client's address. Alternatives share clients if they have a weight
 * and the same priority as the first alternative. The list is empty if fewer than two qualify.
 */
export function sharedSlots<M extends RouteMatch<RoutedService>>(alternatives: readonly M[]): readonly M[] {
  const first = alternatives[0]?.route;
  const sharers = alternatives.flatMap((match) => {
    const { priority, weight } = match.route;
    const isSharing = weight !== undefined && first?.weight !== undefined && priority === first.priority;
    return isSharing ? [{ match, weight, isOut: match.service.isOut === true }] : [];
  });
  if (sharers.length < 2) return [];
  // Sort by id, so that a client keeps its exit when the exits' state changes the ranking.
  sharers.sort((a, b) => compareText(a.match.service.serviceId, b.match.service.serviceId));
  return slotsOf(sharers).map(({ match }) => match);
}

function orderFor<S extends RoutedService>(
  client: IpAddress,
  { all, slots }: Alternatives<S>,
): readonly RouteMatch<S>[] {
  const own = slots.length === 0 ? undefined : slots[slotNumber(client, slots.length)];
  return own === undefined || own === all[0] ? all : [own, ...all.filter((one) => one !== own)];
}

const ONE_DEVICE: Cidr = { family: 4, network: 0n, prefix: 32 };

function networksOf(route: PlanRoute, ports: RoutePorts): RouteNetworks | undefined {
  const source = route.source_cidr === undefined ? undefined : parseCidr(route.source_cidr);
  const destination = route.dest_cidr === undefined ? undefined : parseCidr(route.dest_cidr);
  if (source === undefined && route.source_cidr !== undefined) return undefined;
  if (destination === undefined && route.dest_cidr !== undefined) return undefined;
  if (source !== undefined && destination !== undefined && source.family !== destination.family) return undefined;
  const rankedDestination = destination ?? (ports === "all" ? undefined : ONE_DEVICE);
  const family = (source ?? rankedDestination)?.family;
  if (family === undefined) return undefined;
  const routeClass = ports === "all" ? classOf(source, destination) : "destination";
  return {
    family,
    class: routeClass,
    ports,
    place: placeOf(routeClass, source, rankedDestination, ports),
    key: keyText(destination?.network, source?.network),
    source,
    destination,
  };
}

function classOf(source: Cidr | undefined, destination: Cidr | undefined): RouteClass {
  if (source === undefined) return "destination";
  return destination === undefined ? "source" : "source_and_destination";
}

/** Orders by class, then the longer destination, then routes with all ports, then the longer source. */
function placeOf(
  routeClass: RouteClass,
  source: Cidr | undefined,
  destination: Cidr | undefined,
  ports: RoutePorts,
): number {
  const shortness = (cidr: Cidr | undefined): number => 128 - (cidr?.prefix ?? -1);
  const portsOrder = ports === "all" ? 0 : 1;
  return ((CLASS_ORDER[routeClass] * 256 + shortness(destination)) * 2 + portsOrder) * 256 + shortness(source);
}

const keyText = (destination: bigint | undefined, source: bigint | undefined): string => `${destination} ${source}`;

function compareRoutes(a: RankedRoute<RoutedService>, b: RankedRoute<RoutedService>): number {
  return (
    a.place - b.place ||
    Number(a.service.isOut === true) - Number(b.service.isOut === true) ||
    b.route.priority - a.route.priority ||
    Number(a.route.weight === undefined) - Number(b.route.weight === undefined) ||
    (a.service.roundTripMs ?? 0) - (b.service.roundTripMs ?? 0) ||
    compareText(a.service.serviceId, b.service.serviceId) ||
    a.route.route_id - b.route.route_id
  );
}

/** Ids begin with a timestamp, so the smaller id belongs to the older service. */
function compareText(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

interface Table<S extends RoutedService> extends RouteKind {
  readonly family: 4 | 6;
  readonly sourceLength: number | undefined;
  readonly alternativesByKey: Map<string, Alternatives<S>>;
}

interface Alternatives<S extends RoutedService> {
  /** In rank order. */
  readonly all: readonly RouteMatch<S>[];
  /** The exit of each hash value. Empty if the alternatives do not share their clients. */
  readonly slots: readonly RouteMatch<S>[];
}

function tablesFrom<S extends RoutedService>(ranked: readonly RankedRoute<S>[]): Table<S>[] {
  const tableByShape = new Map<string, Table<S>>();
  for (const alternatives of alternativesIn(ranked)) {
    const [{ family, place, key, source, destination, ports }] = alternatives;
    const shape = `${family} ${place} ${destination?.prefix}`;
    let table = tableByShape.get(shape);
    if (table === undefined) {
      const destinationLength = destination?.prefix;
      const sourceLength = source?.prefix;
      table = { family, destinationLength, sourceLength, ports, alternativesByKey: new Map() };
      tableByShape.set(shape, table);
    }
    const all = alternatives.map(({ service, route }) => ({ service, route }));
    table.alternativesByKey.set(key, { all, slots: sharedSlots(all) });
  }
  return [...tableByShape.values()];
}

function keyOf(packet: Packet, destinationLength: number | undefined, sourceLength: number | undefined): string {
  return keyText(
    destinationLength === undefined ? undefined : maskAddress(packet.destination, destinationLength),
    sourceLength === undefined ? undefined : maskAddress(packet.source, sourceLength),
  );
}
