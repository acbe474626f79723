import { contains, isMatch, type Match, overlaps, type Traffic } from "@arctic/core/match";
import {
  type Cidr,
  everything,
  formatCidr,
  type IpAddress,
  isInCidr,
  moved,
  overlapTest,
  Prefixes,
  parseCidr,
  single,
} from "../../base/addresses/cidr.ts";
import { Clients } from "./clients.ts";
import type { ExitReports } from "./exit-report.ts";
import { joinsNetworks, type Leg, legsOf, matchesOf } from "./legs.ts";
import {
  type Matcher,
  matcherOf,
  type Packet,
  portsOfRoutes,
  type RankedRoute,
  type RouteKind,
  type RouteMatch,
  rankRoutes,
} from "./match.ts";
import type { NetworkPlan, PlanAccess, PlanDevices, PlanRoute } from "./plan.ts";

/**
 * The ordered routes of one host, from both services and rules. A route has addresses, ports and a leg, and the leg
 * has the exit, the translation and the limit. `decide` reads this table, and the kernel's ruleset is generated from it.
 *
 * Packets from this site carry real addresses. Packets in tunnels and links carry mapped addresses.
 */

/** Connections that a rule allows, in mapped addresses. */
export interface AllowedMatch extends Match {
  readonly isProxied: boolean;
}

/** A network for which this host is the gateway. */
export interface OwnNetwork {
  readonly real: Cidr;
  /** The addresses that other sites use for the network. The same object as `real` unless the network is mapped. */
  readonly seen: Cidr;
  /** Present if the network has other gateways: their real addresses. */
  readonly twins?: readonly string[] | undefined;
}

export interface Lookup {
  /** The routes whose addresses and ports match, with the preferred route first. */
  readonly routes: readonly RouteMatch<Leg>[];
  /** The rules that allow the connection, whichever route carries it. */
  readonly rules: readonly AllowedMatch[];
}

export interface RouteTableInput {
  readonly services: readonly Leg[];
  readonly access?: PlanAccess | undefined;
  /** Whether the host lacks the namespace that maps addresses. Mapped networks then get no routes. */
  readonly cannotMap?: boolean;
  /** Whether the host runs a DNS resolver. */
  readonly hasResolver?: boolean;
}

export const routeTableOf = (plan: NetworkPlan, reports?: ExitReports, cannotMap = false): RouteTable =>
  new RouteTable({
    services: legsOf(plan, reports),
    access: plan.access,
    cannotMap,
    hasResolver: plan.resolver !== undefined,
  });

/** Pure. Each part is built lazily, because other peers determine how large a plan is. */
export class RouteTable {
  readonly access: PlanAccess | undefined;
  readonly networks: readonly OwnNetwork[];
  readonly mapped: readonly OwnNetwork[];
  /** The addresses of this host's devices, and of the LANs behind them. */
  readonly devices: readonly Cidr[];
  /**
   * The networks that devices reach at their mapped addresses, through the inner namespace. Empty without devices.
   * Mapped addresses that are also real addresses at this site are left out, because the host routes them.
   */
  readonly mappedForDevices: readonly OwnNetwork[];
  /**
   * The devices that see this site's clients under their mapped addresses. The other devices' files route only the real
   * addresses.
   */
  readonly devicesSeeingMapped: readonly Cidr[];
  readonly clients: Clients;
  readonly rules: readonly AllowedMatch[];
  /** The connections to this host's own addresses that rules allow, unless the host's owner forbids them. */
  readonly hostRules?: readonly Match[];
  readonly hasResolver?: boolean;
  /** The routes of entry legs use the clients' real addresses. */
  readonly legs: readonly Leg[];
  /** The legs whose packets from this site get mapped addresses. */
  readonly mappingLegs = new Set<Leg>();
  readonly #routesByKey = new Map<string, RankedRoute<Leg>[]>();
  readonly #matcherByKey = new Map<string, Matcher<Leg>>();
  #devicePrefixes: Prefixes | undefined;
  #overlapsOwn: ((network: Cidr) => boolean) | undefined;
  readonly #ownByList = new WeakMap<readonly Cidr[], readonly Cidr[]>();
  #capturesAt: ReturnType<typeof captureIndex> | undefined;
  #legsByKey: Map<string, { leg: Leg }[]> | undefined;
  readonly #matchesByPurpose: ReadonlyMap<string, readonly { readonly match: AllowedMatch }[]>;
  readonly #indexByPurpose = new Map<string, (traffic: Traffic) => AllowedMatch[]>();

  constructor({ services, access, cannotMap = false, hasResolver = false }: RouteTableInput) {
    this.hasResolver = hasResolver;
    this.access = access;
    this.#matchesByPurpose = Map.groupBy(matchesOf(access), ({ purpose }) => purpose);
    this.rules = this.matchesFor("rules");
    this.hostRules = this.matchesFor("host");
    this.networks = (access?.networks ?? []).flatMap(({ cidr, as = "", twin_addresses: twins }) => {
      const real = parseCidr(cidr);
      return real === undefined ? [] : { real, seen: parseCidr(as) ?? real, twins };
    });
    this.mapped = this.networks.filter(({ real, seen }) => real !== seen);
    this.clients = new Clients(access?.clients, this.mapped, cannotMap);
    const peers = access?.devices?.peers ?? [];
    this.devices = addressesOf(peers);
    this.devicesSeeingMapped = addressesOf(peers.filter((peer) => peer.sees_mapped));
    const isCaptured = ({ seen }: OwnNetwork) => !this.networks.some(({ real }) => overlaps(real, seen));
    this.mappedForDevices =
      this.devices.length === 0 || cannotMap
        ? []
        : this.mapped.filter((one) => one.seen.family === 4 && isCaptured(one));
    this.legs = this.mapped.length === 0 ? services : services.map((leg) => this.#withMapping(leg, cannotMap));
  }

  /** The routes in the order to try them. @param key a role, or the id of an exit's leg or of its peer. */
  routes(key: string): readonly RankedRoute<Leg>[] {
    const routes = this.#routesByKey.get(key) ?? rankRoutes(this.legsBy(key));
    this.#routesByKey.set(key, routes);
    return routes;
  }

  legsBy(key: string): Leg[] {
    const keysOf = ({ role, peerId, serviceId }: Leg) => (role === "exit" ? [role, peerId, serviceId] : [role]);
    const keyed = () => this.legs.flatMap((leg) => keysOf(leg).map((own) => ({ own, leg })));
    this.#legsByKey ??= Map.groupBy(keyed(), ({ own }) => own);
    return this.#legsByKey.get(key)?.map(({ leg }) => leg) ?? [];
  }

  matcher(key: string): Matcher<Leg> {
    const matcher = this.#matcherByKey.get(key) ?? matcherOf(this.routes(key), (...found) => this.#narrow(...found));
    this.#matcherByKey.set(key, matcher);
    return matcher;
  }

  /** Whether an address belongs to one of this host's devices, or to a LAN behind it. */
  isDevice(address: IpAddress): boolean {
    this.#devicePrefixes ??= new Prefixes(this.devices);
    return this.#devicePrefixes.longestAround(single(address)) !== undefined;
  }

  /** Whether a real address belongs to one of this host's networks or devices. */
  isOwn(address: IpAddress): boolean {
    return this.#hasOwnAddress(single(address));
  }

  /** Returns those of the networks that have real addresses of this host's networks or devices. Equal lists give one array. */
  ownAmong(networks: readonly Cidr[]): readonly Cidr[] {
    const own = this.#ownByList.get(networks) ?? networks.filter((one) => this.#hasOwnAddress(one));
    this.#ownByList.set(networks, own);
    return own;
  }

  /** Whether the host hands a packet to the data plane for the sake of the rules. */
  isCaptured(packet: Packet): boolean {
    this.#capturesAt ??= captureIndex(this.access?.captured ?? []);
    return this.#capturesAt(packet);
  }

  /** The exit legs of services. The host has no routes to their clients. */
  get serviceExits(): Leg[] {
    return this.legsBy("exit").filter((leg) => !joinsNetworks(leg));
  }

  /** The entry routes that carry every protocol and port. */
  get unfilteredEntries(): RankedRoute<Leg>[] {
    return this.routes("entry").filter(({ ports }) => ports === "all");
  }

  /** Finds the routes of a connection. It has a real source at the entry, and mapped addresses at an exit. */
  lookUp(key: string, traffic: Traffic, isUsable?: (kind: RouteKind) => boolean): Lookup {
    const seen = key === "entry" ? { ...traffic, source: atOtherSites(this, traffic.source) } : traffic;
    const rules = this.rulesFor(seen);
    const hasPort = ({ ports }: RouteKind): boolean => ports === "all" || rules.length > 0;
    return { rules, routes: this.matcher(key)(traffic, (kind) => hasPort(kind) && isUsable?.(kind) !== false) };
  }

  /** Whether a leg's routes carry the protocol and port of a connection, given in mapped addresses. */
  carriesPort(leg: Leg, traffic: Traffic): boolean {
    if (portsOfRoutes(leg) === "allowed") return this.rulesFor(traffic).length > 0;
    return leg.isLimited !== true || this.#matching(leg.serviceId, traffic).length > 0;
  }

  /** Whether a route between named networks has these addresses, whatever its ports are. */
  isBetweenNetworks(key: string, packet: Packet): boolean {
    return this.matcher(key)(packet, ({ ports }) => ports === "allowed").length > 0;
  }

  /** The rules that allow a connection, given in mapped addresses. */
  rulesFor(traffic: Traffic): AllowedMatch[] {
    return this.rules.length === 0 ? [] : this.#matching("rules", traffic);
  }

  /** @param purpose `rules`, `host`, or the id of a limited service */
  matchesFor(purpose: string): AllowedMatch[] {
    return this.#matchesByPurpose.get(purpose)?.map(({ match }) => match) ?? [];
  }

  #matching(purpose: string, traffic: Traffic): AllowedMatch[] {
    const index = this.#indexByPurpose.get(purpose) ?? ruleIndex(this.matchesFor(purpose));
    this.#indexByPurpose.set(purpose, index);
    return index(traffic);
  }

  #hasOwnAddress(network: Cidr): boolean {
    this.#overlapsOwn ??= overlapTest(this.networks.map(({ real }) => real));
    return this.#overlapsOwn(network);
  }

  #narrow(routes: readonly RouteMatch<Leg>[], { source, destination }: Packet): RouteMatch<Leg>[] {
    const isClientOf = this.clients.testFor(source);
    return routes.filter(
      ({ service, route }) =>
        (route.source_cidr !== undefined || isClientOf(service)) &&
        (route.dest_cidr !== undefined || this.isDevice(destination)),
    );
  }

  #withMapping(leg: Leg, cannotMap: boolean): Leg {
    const side = leg.role === "entry" ? "source_cidr" : "dest_cidr";
    const around = (route: PlanRoute, of: "real" | "seen"): OwnNetwork | undefined => {
      const cidr = parseCidr(route[side] ?? "");
      return cidr && this.mapped.find((network) => contains(network[of], cidr));
    };
    if (cannotMap) return { ...leg, routes: leg.routes.filter((route) => around(route, "seen") === undefined) };
    const routes = leg.routes.map((route) => {
      const network = around(route, "seen");
      const cidr = parseCidr(route.source_cidr ?? "");
      if (leg.role === "exit" || network === undefined || cidr === undefined) return route;
      return { ...route, source_cidr: formatCidr(moved(cidr, network.seen, network.real)) };
    });
    const result = { ...leg, routes };
    // A service that names real addresses, or that leads outside the networks, keeps the real addresses.
    const isMapping = (route: PlanRoute) => around(route, "real") === undefined && this.#leadsIntoNetwork(route);
    const isIntoMapped = () => leg.role === "exit" && routes.some((route) => around(route, "seen") !== undefined);
    const isFromMapped = () => leg.role === "entry" && routes.length > 0 && leg.routes.every(isMapping);
    if (joinsNetworks(leg) || isIntoMapped() || isFromMapped()) this.mappingLegs.add(result);
    return result;
  }

  #leadsIntoNetwork({ dest_cidr = "" }: PlanRoute): boolean {
    const foreign = this.access?.captured.flatMap((one) => (one.source_cidr ? [] : (parseCidr(one.dest_cidr) ?? [])));
    const destination = parseCidr(dest_cidr);
    const named = [...(foreign ?? []), ...this.mapped.map(({ seen }) => seen)];
    return destination !== undefined && destination.prefix > 0 && named.some((one) => overlaps(one, destination));
  }
}

const addressesOf = (devices: PlanDevices["peers"]): Cidr[] =>
  devices.flatMap(({ cidrs }) => cidrs.flatMap((text) => parseCidr(text) ?? []));

/** Translates a mapped address of this site to the real address. Returns other addresses unchanged. */
export const atThisSite = ({ mapped }: Pick<RouteTable, "mapped">, address: IpAddress): IpAddress =>
  translated(mapped, address, "seen", "real");

/** Translates a real address of this site to the mapped address. Returns other addresses unchanged. */
export const atOtherSites = ({ mapped }: Pick<RouteTable, "mapped">, address: IpAddress): IpAddress =>
  translated(mapped, address, "real", "seen");

function translated(mapped: readonly OwnNetwork[], address: IpAddress, from: Side, to: Side): IpAddress {
  const own = mapped.find((network) => isInCidr(network[from], address));
  return own === undefined ? address : { ...address, value: address.value - own[from].network + own[to].network };
}

type Side = "real" | "seen";

/** Indexes the rules by source and destination, so that a lookup costs no more for large sets than for small sets. */
function ruleIndex(rules: readonly AllowedMatch[]): (traffic: Traffic) => AllowedMatch[] {
  const bySources = Map.groupBy(rules, ({ sources }) => sources);
  const sets = new Set(rules.flatMap(({ sources, destinations }) => [sources, destinations]));
  const members = [...sets].flatMap((set) => set.map((network) => ({ set, network })));
  const prefixes = new Prefixes(members.map(({ network }) => network));
  const membersByKey = Map.groupBy(members, ({ network }) => keyOf(network));
  const setsWith = (address: IpAddress) =>
    prefixes.around(address).flatMap((one) => membersByKey.get(keyOf(one)) ?? []);
  return (traffic) => {
    const destinations = new Map(setsWith(traffic.destination).map(({ set, network }) => [set, [network]]));
    return setsWith(traffic.source).flatMap(({ set, network }) =>
      (bySources.get(set) ?? []).filter(({ destinations: wanted, ports }) =>
        isMatch({ sources: [network], destinations: destinations.get(wanted) ?? [], ports }, traffic),
      ),
    );
  };
}

function captureIndex(captured: PlanAccess["captured"]): (packet: Packet) => boolean {
  const parsed = (texts: readonly string[]) => new Prefixes(texts.flatMap((text) => parseCidr(text) ?? []));
  const byDestination = Map.groupBy(captured, ({ dest_cidr }) => dest_cidr);
  const destinations = parsed([...byDestination.keys()]);
  const sourcesByDestination = new Map(
    [...byDestination].map(([text, own]) => [
      formatCidr(parseCidr(text) ?? everything(4)),
      parsed(own.flatMap(({ source_cidr }) => source_cidr ?? ["0.0.0.0/0", "::/0"])),
    ]),
  );
  return ({ source, destination }) =>
    destinations
      .around(destination)
      .some((one) => sourcesByDestination.get(formatCidr(one))?.longestAround(single(source)) !== undefined);
}

const keyOf = ({ family, network, prefix }: Cidr): string => `${family} ${network} ${prefix}`;
