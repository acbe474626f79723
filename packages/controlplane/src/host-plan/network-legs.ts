/**
 * Derives a host's legs between networks. Each pair of an entry and a network's gateway gets one leg, which the plan
 * describes as a service. Both ends compute the same leg, so it needs no record.
 *
 * A route names only its destination, and the entry's clients are listed once. The rules decide which client reaches
 * which destination.
 */

import type { PeerId } from "@arctic/core";
import {
  type Access,
  atItsSite,
  type Gateways,
  hostRoutesInto,
  type Network,
  overlaps,
  type SelectedMatch,
  type Site,
} from "@arctic/core/access";
import { type Cidr, formatCidr } from "@arctic/core/cidr";
import { memoized } from "@arctic/core/internal/base";
import type { PlanAccess, PlanRoute, PlanService } from "@arctic/dataplane/internal/plan";
import { sha256Of } from "../base/sha256.ts";

export interface NetworkLegs {
  readonly services: PlanService[];
  readonly clients: NonNullable<PlanAccess["clients"]>;
}

/** Returns the legs that have an end at this host and that the matches need. */
export function networkLegs(
  access: Access,
  matches: readonly SelectedMatch[],
  self: PeerId,
  gateways: Gateways,
): NetworkLegs {
  const classify = classifierOf(access);
  const legs = new Legs(self, gateways);
  const clientsByEntry = new Map<PeerId, Set<readonly Site[]>>();
  for (const { entry, exit, clientLists, servers } of waysOf(matches, self)) {
    const classesAt = memoized((gateway: string) => {
      const classes = clientLists.map((list) => classify(list, gateway as PeerId));
      return {
        families: new Set(classes.flatMap(({ families }) => families)),
        clashing: new Set(classes.flatMap(({ clashing }) => clashing)),
      };
    });
    for (const server of servers) {
      const { family } = server.addresses;
      const isMasked = server.masquerade || server.isInternet;
      const { families, clashing } = classesAt(exit);
      if (families.has(family)) legs.add({ entry, exit, isMasked }, server);
      // Routes are alternatives only if they have the same source, so all gateways of the server name such a client.
      for (const client of server.peer_ids.flatMap((gateway) => [...classesAt(gateway).clashing]))
        if (client.addresses.family === family)
          legs.add({ entry, exit, isMasked: isMasked || clashing.has(client) }, server, client);
    }
    const known = clientsByEntry.get(entry) ?? new Set();
    for (const list of clientLists) known.add(list);
    clientsByEntry.set(entry, known);
  }
  const textsOf = (entry: PeerId): string[] =>
    [...new Set([...(clientsByEntry.get(entry) ?? [])].flat())].map(({ addresses }) => formatCidr(addresses));
  const peers = [...clientsByEntry.keys()].filter((entry) => entry !== self);
  return {
    services: legs.all,
    clients: { own: textsOf(self), by_peer: Object.fromEntries(peers.map((peer) => [peer, textsOf(peer)])) },
  };
}

/** Returns the services through which this host enters other sites' networks. */
export function networkEntries(services: readonly PlanService[]): PlanService[] {
  return services.filter(({ is_filtered, role }) => is_filtered && role === "entry");
}

/** Returns the possible ids of an entry's services into a network. */
export function serviceIdsInto(network: Network, entry: PeerId): string[] {
  const { first_name: name = network.name, peer_ids } = network;
  return peer_ids.flatMap((exit) => [false, true].map((isMasked) => serviceIdOf(name, { entry, exit, isMasked })));
}

/** The name of the services into a network. */
export const legNameInto = (network: string): string => `network ${network}`;

type Selection = SelectedMatch["to"];

/** Clients behind one gateway that may reach servers behind another. */
interface Way {
  readonly entry: PeerId;
  readonly exit: PeerId;
  readonly clientLists: readonly (readonly Site[])[];
  readonly servers: readonly Site[];
}

/** Yields the ways that have an end at this host. At an exit, one device stands for all its devices. */
export function* waysOf(matches: readonly SelectedMatch[], self: PeerId): Generator<Way> {
  for (const [to, group] of Map.groupBy(matches, (match) => match.to)) {
    const sources = [...new Set(group.map(({ from }) => from))];
    const listsByEntry = Map.groupBy(
      sources.flatMap((from) => [...sitesByGateway(from)]),
      ([entry]) => entry,
    );
    const wayOf = (entry: PeerId, exit: PeerId, all: readonly Site[]): Way[] => {
      const clientLists = listsByEntry.get(entry)?.map(([, list]) => list) ?? [];
      const servers = clientLists.length === 0 ? [] : all.filter(({ peer_ids }) => !peer_ids.includes(entry));
      return servers.length === 0 ? [] : [{ entry, exit, clientLists, servers }];
    };
    for (const [exit, servers] of sitesByGateway(to)) yield* wayOf(self, exit, servers);
    const own = sitesByGateway(to).get(self) ?? [];
    const firstDevice = own.find(({ device }) => device !== undefined);
    const served = own.filter((site) => site.device === undefined || site === firstDevice);
    for (const entry of listsByEntry.keys()) yield* wayOf(entry, self, served);
  }
}

const groupedSites = new WeakMap<Selection, Map<PeerId, Site[]>>();

function sitesByGateway(selection: Selection): ReadonlyMap<PeerId, readonly Site[]> {
  const known = groupedSites.get(selection);
  if (known !== undefined) return known;
  const grouped = new Map<PeerId, Site[]>();
  for (const site of selection.networks)
    for (const peer of site.peer_ids) grouped.get(peer)?.push(site) ?? grouped.set(peer, [site]);
  groupedSites.set(selection, grouped);
  return grouped;
}

interface ClientClasses {
  /** The clients whose addresses also exist at the exit's site. They would get no reply, so they are masqueraded. */
  readonly clashing: readonly Site[];
  /** The address families of the other clients. */
  readonly families: readonly Cidr["family"][];
}

function classifierOf({ networks }: Access): (clients: readonly Site[], exit: PeerId) => ClientClasses {
  // Networks in force do not overlap, so only a network's real addresses can clash with another network.
  const realsByPeer = Map.groupBy(
    networks
      .filter(({ as }) => as !== undefined)
      .flatMap((lan) => lan.peer_ids.map((peer) => ({ peer, real: atItsSite(lan.addresses, lan) }))),
    ({ peer }) => peer,
  );
  const sharing = new Set(networks.flatMap(({ peer_ids }) => (peer_ids.length > 1 ? peer_ids : [])));
  const known = new Map<readonly Site[], Map<PeerId | undefined, ClientClasses>>();
  return (clients, exit) => {
    const isClashing = ({ addresses, as, peer_ids }: Site): boolean =>
      (as === undefined && peer_ids.includes(exit)) ||
      realsByPeer.get(exit)?.some(({ real }) => overlaps(real, addresses)) === true;
    // The exits with which no client can clash share one result.
    const key = realsByPeer.has(exit) || sharing.has(exit) ? exit : undefined;
    const byExit = known.get(clients) ?? new Map<PeerId | undefined, ClientClasses>();
    const classes = byExit.get(key) ?? {
      clashing: clients.filter(isClashing),
      families: [...new Set(clients.filter((one) => !isClashing(one)).map(({ addresses }) => addresses.family))],
    };
    known.set(clients, byExit.set(key, classes));
    return classes;
  };
}

/** With the destination's name, the fields that identify a leg. */
interface LegEnds {
  readonly entry: PeerId;
  readonly exit: PeerId;
  readonly isMasked: boolean;
}

/** Stands for all devices of a gateway in a derived id. No network can have this name. */
const ALL_DEVICES = ".devices";

class Legs {
  readonly #self: PeerId;
  readonly #gateways: Gateways;
  readonly #legByKey = new Map<string, { readonly service: PlanService; readonly routeKeys: Set<string> }>();

  constructor(self: PeerId, gateways: Gateways) {
    this.#self = self;
    this.#gateways = gateways;
  }

  get all(): PlanService[] {
    return [...this.#legByKey.values()].map(({ service }) => service);
  }

  /** Adds the routes into a network, unless the leg has them. Without a client, they serve all the entry's clients. */
  add(ends: LegEnds, server: Site, client?: Site): void {
    const { exit } = ends;
    const { service, routeKeys } = this.#legInto(server, ends);
    const isToOwnDevices = server.device !== undefined && exit === this.#self;
    const key = `${client?.name} ${isToOwnDevices || server.name}`;
    if (routeKeys.has(key)) return;
    routeKeys.add(key);
    const route: Omit<PlanRoute, "route_id"> = {
      priority: server.peer_ids.length - server.peer_ids.indexOf(exit),
      ...(client && { source_cidr: formatCidr(client.addresses) }),
    };
    // Host routes let each gateway of a network decide about its own addresses.
    const destinations = [formatCidr(server.addresses), ...hostRoutesInto(server, exit, this.#gateways)];
    const routes = isToOwnDevices ? [route] : destinations.map((dest_cidr) => ({ ...route, dest_cidr }));
    for (const one of routes) service.routes.push({ route_id: service.routes.length + 1, ...one });
  }

  #legInto({ name, first_name = name, device }: Site, ends: LegEnds) {
    const { entry, exit, isMasked } = ends;
    const idName = device === undefined ? first_name : ALL_DEVICES;
    const key = `${entry} ${exit} ${idName} ${isMasked}`;
    const leg = this.#legByKey.get(key) ?? {
      service: {
        service_id: serviceIdOf(idName, ends),
        name: device === undefined ? legNameInto(name) : "devices",
        role: entry === this.#self ? "entry" : "exit",
        peer_id: entry === this.#self ? exit : entry,
        fully_transparent: !isMasked,
        bandwidth_limit_mbps: 0,
        routes: [],
        is_filtered: true,
      },
      routeKeys: new Set<string>(),
    };
    this.#legByKey.set(key, leg);
    return leg;
  }
}

const BASE32 = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";

/**
 * Derives a service id. It begins with 7, which the timestamp in a created service's id will not reach for millennia.
 */
function serviceIdOf(name: string, { entry, exit, isMasked }: LegEnds): string {
  const hash = sha256Of(`arctic/network-service/v1 ${entry} ${exit} ${name} ${isMasked}`);
  return `svc_7${hash.subarray(0, 25).reduce((text, byte) => text + BASE32[byte % 32], "")}`;
}
