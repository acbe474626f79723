/**
 * Derives a host's services from networks and rules. Each pair of an entry and a network's gateway gets one service.
 * Both ends compute the same service, so it needs no record.
 */

import type { PeerId } from "@arctic/core";
import {
  type Access,
  atItsSite,
  contains,
  type ForwardedDomain,
  formatPorts,
  type Gateways,
  hostRoutesInto,
  isOwnAddress,
  matchesAt,
  type Network,
  overlaps,
  type Pair,
  type Policy,
  pairsOf,
  type Rule,
  type SelectedMatch,
  type Site,
  twinAddresses,
  usualRange,
} from "@arctic/core/access";
import { type Cidr, formatCidr, parseCidr } from "@arctic/core/cidr";
import { partsOf } from "@arctic/core/internal";
import type { PlanAccess, PlanRoute, PlanService } from "@arctic/dataplane/internal/plan";
import { sha256Of } from "../base/sha256.ts";
import { forwardingRules } from "../names/forwarding.ts";
import { hostMatches } from "./host-matches.ts";

export interface AccessPlan {
  readonly services: readonly PlanService[];
  /** Absent if this host is not a gateway of any network. */
  readonly access?: PlanAccess;
}

/** Caches the last result: the agent computes its plan every second, and rules seldom change. */
const lastByAccess = new WeakMap<Access, { readonly key: string; readonly plan: AccessPlan }>();

/**
 * Returns the derived part of a host's plan. The running time grows with the number of rules and networks, not with
 * their pairs.
 */
export function planFromAccess(
  access: Access,
  self: PeerId,
  gateways: Gateways = () => UNREPORTED,
  domains: readonly ForwardedDomain[] = [],
  { pingsGateways = false, gatewaysEverOf }: Partial<Pick<Policy, "pingsGateways" | "gatewaysEverOf">> = {},
): AccessPlan {
  // A network that has had a gateway keeps failing closed while it waits for a replacement.
  const isAwaited = (peer: PeerId) => gateways(peer).isAwaited === true;
  const pending = access.networks.filter(
    (one) => one.device === undefined && one.peer_ids.every(isAwaited) && gatewaysEverOf?.(one).every(isAwaited),
  );
  const facts = access.networks.map((network) =>
    network.peer_ids.map((peer) => hostRoutesInto(network, peer, gateways)),
  );
  const forwarding = forwardingRules(access, domains, gateways);
  const key = JSON.stringify([self, facts, forwarding, pingsGateways, pending.map(({ name }) => name)]);
  const last = lastByAccess.get(access);
  const plan = last?.key === key ? last.plan : derive(access, self, gateways, { forwarding, pending, pingsGateways });
  lastByAccess.set(access, { key, plan });
  return plan;
}

const UNREPORTED = { name: "", links: [], faults: [] };

/** Returns the part of the plan for this host's devices, or `undefined` if it has no devices. */
export function planDevices(policy: Pick<Policy, "access"> & Partial<Policy>, self: PeerId): PlanAccess["devices"] {
  const { access, devices = [], deviceRange } = policy;
  const own = access.networks.filter(({ peer_ids }) => peer_ids.includes(self));
  const networksByDevice = Map.groupBy(own, ({ device }) => device);
  const lans = networksByDevice.get(undefined) ?? [];
  const mapped = lans.filter(({ as, addresses }) => as !== undefined && addresses.family === 4);
  const peers = devices.flatMap((device) => {
    const { name, public_key, expires_at, refused_ipv6 } = device;
    const cidrs = networksByDevice.get(name)?.map(({ cidr }) => cidr);
    if (cidrs === undefined) return [];
    const seesMapped = mapped.length > 0 && routesMappedAddresses(policy.issuedFileOf?.(device)?.routes, mapped);
    return {
      public_key,
      cidrs,
      ...(expires_at && { expires_at }),
      ...(refused_ipv6 && { refused_ipv6: [...refused_ipv6] }),
      ...(seesMapped && { sees_mapped: true as const }),
    };
  });
  if (peers.length === 0) return undefined;
  return {
    // WireGuard identifies devices by key. If two devices share a key, the older device wins.
    peers: [...new Map(peers.toReversed().map((peer) => [peer.public_key, peer])).values()],
    range: deviceRange ?? usualRange(devices, []),
    // Masquerade into a LAN with two gateways, or its replies may go to the other gateway.
    masqueraded: lans
      .filter((lan) => !lan.isInternet && (lan.masquerade || lan.peer_ids.length > 1))
      .map(({ cidr }) => cidr),
    has_internet: lans.some(({ cidr }) => cidr === "0.0.0.0/0"),
  };
}

/**
 * Whether a device's routes reach the mapped addresses of each network whose real addresses they reach, so that it can
 * reply to clients there.
 * @param routes the routes in the device's recorded file. A file that is not recorded routes only the real
 * addresses.
 */
function routesMappedAddresses(routes: readonly string[] | undefined, networks: readonly Site[]): boolean {
  if (routes === undefined) return false;
  const routed = routes.flatMap((text) => parseCidr(text) ?? []);
  const isRouted = (addresses: Cidr) => routed.some((route) => overlaps(route, addresses));
  return networks.every((lan) => isRouted(lan.addresses) || !isRouted(atItsSite(lan.addresses, lan)));
}

/** Returns the services through which this host enters other sites' networks. */
export function networkEntries(services: readonly PlanService[]): PlanService[] {
  return services.filter(({ is_filtered, role }) => is_filtered && role === "entry");
}

interface Circumstances {
  readonly forwarding: readonly Rule[];
  /** The networks whose gateways have never joined. Their traffic keeps the host's own routes. */
  readonly pending: readonly Site[];
  readonly pingsGateways: boolean;
}

function derive(
  access: Access,
  self: PeerId,
  gateways: Gateways,
  { forwarding, pending, pingsGateways }: Circumstances,
): AccessPlan {
  const isOwn = ({ peer_ids }: Site) => peer_ids.includes(self);
  const own = access.networks.filter(isOwn);
  if (own.length === 0) return { services: [] };
  const rules = [...access.rules, ...forwarding.map((rule) => access.resolve(rule))];
  const matches = matchesAt(rules, new Set(own));
  const all = [...matches, ...hostMatches(access, rules, self, pingsGateways)];
  const selections = [...new Set(all.flatMap(({ from, to }) => [from, to]))];
  const indexOf = new Map(selections.map((selection, at) => [selection, at]));
  const lans = own.filter(({ isInternet }) => !isInternet);
  // Do not capture this site's own addresses, even if another site uses them too.
  const reals = lans.map((lan) => atItsSite(lan.addresses, lan));
  const isHere = ({ addresses }: Site) => reals.some((real) => contains(real, addresses));
  const taken = access.networks.filter((network) => !pending.includes(network));
  const foreign = taken.filter((network) => !network.isInternet && !isOwn(network) && !isHere(network));
  const unmapped = new Set(taken.flatMap((one) => (one.as === undefined || isOwn(one) ? [] : one.cidr)));
  const assigned = own
    .filter(isOwnAddress)
    .map(({ cidr, own_prefix_length = 32 }) => cidr.replace(/32$/, String(own_prefix_length)));
  return {
    services: servicesFor(access, pairsOf(matches, own), self, gateways),
    access: {
      address_sets: selections.map(({ addresses }) => addresses.map(formatCidr)),
      matches: all.map(({ from, to, ports, proxy, expires_at }, at) => ({
        ...(at >= matches.length && { opens_host: true as const }),
        sources: indexOf.get(from) ?? 0,
        destinations: indexOf.get(to) ?? 0,
        ...(ports === undefined ? {} : { ports: ports.map(formatPorts) }),
        ...(proxy === false && { proxy }),
        ...(expires_at && { expires_at: new Date(expires_at).toISOString() }),
      })),
      captured: [
        ...foreign.map(({ addresses }) => ({ dest_cidr: formatCidr(addresses) })),
        ...internetClients(
          matches.filter(({ to }) => !pending.some((one) => one === to.networks[0])),
          own,
        ),
      ],
      networks: lans.map((lan) => ({
        cidr: lan.cidr,
        ...(lan.as && { as: lan.as }),
        ...(lan.peer_ids.length > 1 && { twin_addresses: twinAddresses(lan, self, gateways) }),
      })),
      ...(assigned.length > 0 && { own_addresses: assigned }),
      ...(unmapped.size > 0 && { unmapped: [...unmapped] }),
    },
  };
}

/** Returns the possible ids of an entry's services into a network. */
export function serviceIdsInto(network: Network, entry: PeerId): string[] {
  const { first_name: name = network.name, peer_ids } = network;
  return peer_ids.flatMap((exit) => [false, true].map((isMasked) => serviceIdOf({ name, entry, exit, isMasked })));
}

/** Stands for all devices of a gateway in a derived id. No network can have this name. */
const ALL_DEVICES = ".devices";

/** The fields that identify a derived service. */
interface DerivedPath {
  /** The destination network. */
  readonly name: string;
  readonly entry: PeerId;
  readonly exit: PeerId;
  readonly isMasked: boolean;
}

function servicesFor({ networks }: Access, pairs: readonly Pair[], self: PeerId, gateways: Gateways): PlanService[] {
  const lansByPeer = Map.groupBy(
    networks
      .filter(({ isInternet }) => !isInternet)
      .flatMap((lan) => lan.peer_ids.map((peer) => ({ peer, real: atItsSite(lan.addresses, lan) }))),
    ({ peer }) => peer,
  );
  // A client whose address also exists at the exit's site would get no reply, so it is masqueraded.
  const isTakenAt = (exit: PeerId, { addresses }: Site): boolean =>
    lansByPeer.get(exit)?.some(({ real }) => overlaps(real, addresses)) === true;
  const serviceById = new Map<string, PlanService>();
  const hostRoutes: { service: PlanService; route: Omit<PlanRoute, "route_id"> }[] = [];
  for (const [from, to] of pairs)
    for (const entry of from.peer_ids.filter((peer) => !to.peer_ids.includes(peer)))
      for (const [rank, exit] of to.peer_ids.entries()) {
        if (entry !== self && exit !== self) continue;
        const leg = { name: to.name, entry, exit, isMasked: to.masquerade || to.isInternet || isTakenAt(exit, from) };
        const isShared = to.device !== undefined;
        const id = serviceIdOf({ ...leg, name: isShared ? ALL_DEVICES : (to.first_name ?? to.name) });
        const service = serviceById.get(id) ?? { ...serviceOf(id, leg, self), ...(isShared && { name: "devices" }) };
        const route = {
          priority: to.peer_ids.length - rank,
          source_cidr: formatCidr(from.addresses),
          dest_cidr: formatCidr(to.addresses),
        };
        service.routes.push({ route_id: service.routes.length + 1, ...route });
        serviceById.set(id, service);
        for (const dest_cidr of hostRoutesInto(to, exit, gateways))
          hostRoutes.push({ service, route: { ...route, dest_cidr } });
      }
  // Add host routes, so that each gateway decides about its own addresses. They come last: both ends must number
  // the other routes alike, even while they know different addresses.
  for (const { service, route } of hostRoutes) service.routes.push({ route_id: service.routes.length + 1, ...route });
  return [...serviceById.values()];
}

/** The name of the services into a network. */
export const legNameInto = (network: string): string => `network ${network}`;

function serviceOf(id: string, { name, entry, exit, isMasked }: DerivedPath, self: PeerId): PlanService {
  return {
    service_id: id,
    name: legNameInto(name),
    role: entry === self ? "entry" : "exit",
    peer_id: entry === self ? exit : entry,
    fully_transparent: !isMasked,
    bandwidth_limit_mbps: 0,
    routes: [],
    is_filtered: true,
  };
}

const BASE32 = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";

/**
 * Derives a service id. It begins with 7, which the timestamp in a created service's id will not reach for millennia.
 */
function serviceIdOf({ name, entry, exit, isMasked }: DerivedPath): string {
  const hash = sha256Of(`arctic/network-service/v1 ${entry} ${exit} ${name} ${isMasked}`);
  return `svc_7${hash.subarray(0, 25).reduce((text, byte) => text + BASE32[byte % 32], "")}`;
}

/**
 * Returns this host's clients that a rule sends to the internet through another site. All other clients use the host's
 * default route.
 */
function internetClients(matches: readonly SelectedMatch[], own: readonly Site[]): PlanAccess["captured"] {
  const captured = matches.flatMap(({ from, to }) => {
    const [internet] = to.networks;
    if (internet?.isInternet !== true || own.includes(internet)) return [];
    const part = parseCidr(to.selector) ?? internet.addresses;
    const clients = partsOf(from).filter(({ network, cidr }) => own.includes(network) && cidr.family === part.family);
    return clients.map(({ network, cidr }) => ({
      source_cidr: formatCidr(atItsSite(cidr, network)),
      dest_cidr: formatCidr(part),
    }));
  });
  return [...new Map(captured.map((one) => [`${one.source_cidr} ${one.dest_cidr}`, one])).values()];
}
