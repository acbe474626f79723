/** Derives the part of a host's plan that follows from networks and rules. */

import type { PeerId } from "@arctic/core";
import {
  type Access,
  atItsSite,
  contains,
  type ForwardedDomain,
  faultsOf,
  type Gateways,
  hostRoutesInto,
  isOwnAddress,
  matchesAt,
  overlaps,
  type Policy,
  type Rule,
  type SelectedMatch,
  type Site,
  twinAddresses,
  usualRange,
} from "@arctic/core/access";
import { type Cidr, formatCidr, parseCidr } from "@arctic/core/cidr";
import { partsOf } from "@arctic/core/internal";
import type { PlanAccess, PlanService } from "@arctic/dataplane/internal/plan";
import { forwardingRules } from "../names/forwarding.ts";
import { addressBesideRouter, DEVICE_RANGE, routerDestinations } from "../plan/router-routes.ts";
import { hostMatches } from "./host-matches.ts";
import { networkLegs } from "./network-legs.ts";
import { limitsOf } from "./service-matches.ts";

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
  { pingsGateways = false, gatewaysEverOf, devices = [], deviceRange }: Partial<Policy> = {},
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
  const beside = access.networks.filter((one) => one.peer_ids.join() === self && addressBesideRouter(one, gateways));
  const range = beside.length === 0 ? undefined : (deviceRange ?? usualRange(devices, []));
  const refused = (beside.length === 0 ? [] : access.networks).filter(
    (one) => one.device === undefined && one.peer_ids.every((peer) => faultsOf(one, gateways(peer)).length > 0),
  );
  const names = [pending, beside, refused].map((networks) => networks.map(({ name }) => name));
  const key = JSON.stringify([self, facts, forwarding, pingsGateways, names, range]);
  const last = lastByAccess.get(access);
  const plan =
    last?.key === key
      ? last.plan
      : derive(access, self, gateways, { forwarding, pending, pingsGateways, beside, refused, range });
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
    const { name, public_key, expires_at, refused_ipv6, keepalive_s } = device;
    const cidrs = networksByDevice.get(name)?.map(({ cidr }) => cidr);
    if (cidrs === undefined) return [];
    const seesMapped = mapped.length > 0 && routesMappedAddresses(policy.issuedFileOf?.(device)?.routes, mapped);
    return {
      public_key,
      cidrs,
      ...(expires_at && { expires_at }),
      ...(refused_ipv6 && { refused_ipv6: [...refused_ipv6] }),
      ...(keepalive_s && { keepalive_s }),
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

interface Circumstances {
  readonly forwarding: readonly Rule[];
  /** The networks whose gateways have never joined. Their traffic keeps the host's own routes. */
  readonly pending: readonly Site[];
  readonly pingsGateways: boolean;
  /** The networks beside whose router this host stands, as their only gateway. */
  readonly beside: readonly Site[];
  /** The networks that their gateways refuse, such as a mistyped one. No router should get a route to them. */
  readonly refused: readonly Site[];
  /** The addresses of the cluster's devices. */
  readonly range: string | undefined;
}

function derive(
  access: Access,
  self: PeerId,
  gateways: Gateways,
  { forwarding, pending, pingsGateways, beside, refused, range }: Circumstances,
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
  const reals = lans.filter(({ as }) => as !== undefined).map((lan) => atItsSite(lan.addresses, lan));
  const isHere = ({ addresses }: Site) => reals.some((real) => contains(real, addresses));
  const taken = access.networks.filter((network) => !pending.includes(network));
  const foreign = taken.filter((network) => !network.isInternet && !isOwn(network) && !isHere(network));
  const unmapped = new Set(taken.flatMap((one) => (one.as === undefined || isOwn(one) ? [] : one.cidr)));
  const assigned = own
    .filter(isOwnAddress)
    .map(({ cidr, own_prefix_length = 32 }) => cidr.replace(/32$/, String(own_prefix_length)));
  const { services, clients } = networkLegs(access, matches, self, gateways);
  return {
    services,
    access: {
      clients,
      address_sets: selections.map(({ addresses }) => addresses.map(formatCidr)),
      matches: all.map(({ from, to, ports, proxy, expires_at }, at) => ({
        ...(at >= matches.length && { opens_host: true as const }),
        sources: indexOf.get(from) ?? 0,
        destinations: indexOf.get(to) ?? 0,
        ...limitsOf(ports, expires_at),
        ...(proxy === false && { proxy }),
      })),
      captured: [
        ...foreign.map(({ addresses }) => ({ dest_cidr: formatCidr(addresses) })),
        ...internetClients(
          matches.filter(({ to }) => !pending.some((one) => one === to.networks[0])),
          new Set(own),
        ),
      ],
      networks: lans.map((lan) => ({
        cidr: lan.cidr,
        ...(lan.as && { as: lan.as }),
        ...(lan.peer_ids.length > 1 && { twin_addresses: twinAddresses(lan, self, gateways) }),
        ...(beside.includes(lan) && {
          router_routes: routerDestinations(lan.name, access)
            .filter((one) => !refused.some(({ cidr, as = cidr }) => as === one))
            .flatMap((one) => (one === DEVICE_RANGE ? (range ?? []) : one)),
        }),
      })),
      ...(assigned.length > 0 && { own_addresses: assigned }),
      ...(unmapped.size > 0 && { unmapped: [...unmapped] }),
    },
  };
}

/**
 * Returns this host's clients that a rule sends to the internet through another site. All other clients use the host's
 * default route.
 */
function internetClients(matches: readonly SelectedMatch[], own: ReadonlySet<Site>): PlanAccess["captured"] {
  const captured = matches.flatMap(({ from, to }) => {
    const [internet] = to.networks;
    if (internet?.isInternet !== true || own.has(internet)) return [];
    const part = parseCidr(to.selector) ?? internet.addresses;
    const clients = partsOf(from).filter(({ network, cidr }) => own.has(network) && cidr.family === part.family);
    return clients.map(({ network, cidr }) => ({
      source_cidr: formatCidr(atItsSite(cidr, network)),
      dest_cidr: formatCidr(part),
    }));
  });
  return [...new Map(captured.map((one) => [`${one.source_cidr} ${one.dest_cidr}`, one])).values()];
}
