/** Says what a change does to traffic that another VPN or a leased line carries, and to logins to gateways. Pure. */

import type { ChangeEffects } from "@arctic/client/schema";
import type { PeerId } from "@arctic/core";
import type { Access, Gateway, Gateways, ResolvedRule, Site } from "@arctic/core/access";
import { contains, gatewaySelector, isCarried, isOwnAddress, overlaps } from "@arctic/core/access";
import { formatAddress, parseCidr } from "@arctic/core/cidr";
import { ownAddressesIn } from "@arctic/core/internal";
import { dnsNameOf } from "../names/selectors.ts";
import { shortNames } from "./effect-text.ts";
import { addressBesideRouter, isPrivate, routerNotes } from "./router-routes.ts";

type Rerouted = NonNullable<ChangeEffects["rerouted"]>[number];
type Route = NonNullable<Gateway["routes"]>[number];

/** A gateway captures the traffic to a network, although it may reach that network without Arctic. */
interface Takeover {
  readonly peer: PeerId;
  readonly network: Site;
  /** Absent if the default route may lead there. */
  readonly route?: Route;
}

export function reroutedBetween(before: Access, after: Access, gateways: Gateways): Rerouted[] {
  const was = takeoversIn(before, gateways);
  const is = takeoversIn(after, gateways);
  const begun = [...is].flatMap(([key, one]) => (was.has(key) ? [] : one));
  const ended = [...was].flatMap(([key, one]) => (is.has(key) ? [] : one));
  // If a gateway has captured a network before, the network's new addresses end no login.
  const captured = new Set(was.values().map(({ peer, network }) => `${peer} ${network.name}`));
  const byNetwork = Map.groupBy(
    begun.filter(
      (one) => !keepsItsRoute(one, gateways) && (one.route || !captured.has(`${one.peer} ${one.network.name}`)),
    ),
    ({ network }) => network,
  );
  return [
    ...begun.flatMap((one) => takenRoute(one, after, gateways) ?? []),
    ...[...byNetwork].flatMap(([network, some]) => lostLogins(network, some, after, gateways)),
    ...ended.flatMap((one) => returnedRoute(one, gateways) ?? []),
    ...routerNotes(before, after, gateways),
    ...openUplinks(after, gateways).filter(
      ({ text }) => !openUplinks(before, gateways).some((one) => one.text === text),
    ),
  ];
}

/** Reports the LANs that a rule sends to the internet, although one of their gateways is the internet's own. */
function openUplinks({ rules }: Access, gateways: Gateways): Rerouted[] {
  const notes = rules.flatMap(({ from, to }) =>
    to
      .flatMap(({ networks: [first] }) => (first?.isInternet ? first : []))
      .flatMap((internet) =>
        from
          .flatMap(({ networks }) => networks)
          .filter((lan) => lan.device === undefined && isCarried(lan, internet))
          .flatMap((lan) =>
            lan.peer_ids.filter((peer) => internet.peer_ids.includes(peer)).map((peer) => ({ lan, peer })),
          ),
      ),
  );
  return [...new Map(notes.map((one) => [`${one.lan.name} ${one.peer}`, one])).values()].map(({ lan, peer }) => {
    const gateway = gateways(peer).name;
    return {
      gateway,
      is_cut: false,
      text: `the clients of ${lan.name} that use ${gateway} keep its uplink, unfiltered`,
    };
  });
}

/** Each gateway of a network or a device captures all other networks. */
function takeoversIn({ networks }: Access, gateways: Gateways): Map<string, Takeover> {
  const lans = networks.filter((one) => !one.isInternet && one.name !== one.device && !isOwnAddress(one));
  const oneArmed = new Set(lans.filter((lan) => lan.peer_ids.some((id) => isOnlyIn(lan, gateways(id)))));
  const takeovers = [...new Set(networks.flatMap(({ peer_ids }) => peer_ids))].flatMap((peer) => {
    const routes = (gateways(peer).routes ?? []).map((route) => ({ route, cidr: parseCidr(route.cidr) }));
    return lans
      .filter(({ peer_ids }) => !peer_ids.includes(peer))
      .flatMap((network): Takeover[] => {
        const rivals = routes.filter(({ cidr }) => cidr && overlaps(cidr, network.addresses));
        if (rivals.length === 0 && oneArmed.has(network)) return [{ peer, network }];
        return rivals.map(({ route }) => ({ peer, network, route }));
      });
  });
  return new Map(takeovers.map((one) => [`${one.peer} ${one.network.as ?? one.network.cidr} ${one.route?.cidr}`, one]));
}

/** Whether the gateway has no uplink outside the network, so that a remote login goes to an address in it. */
function isOnlyIn(lan: Site, gateway: Gateway): boolean {
  const uplinks = gateway.links.filter(({ is_uplink }) => is_uplink);
  const isInside = (links: Gateway["links"]) => ownAddressesIn(lan, { ...gateway, links }).length > 0;
  return isInside(gateway.links) && uplinks.every((link) => isInside([link]));
}

/** As in the data plane, a more specific route wins unless it leads through an uplink. */
function keepsItsRoute({ peer, network, route }: Takeover, gateways: Gateways): boolean {
  const isOutward = gateways(peer).links.some(({ name, is_uplink }) => name === route?.link && is_uplink);
  return !isOutward && (parseCidr(route?.cidr ?? "")?.prefix ?? 0) > network.addresses.prefix;
}

function takenRoute(takeover: Takeover, access: Access, gateways: Gateways): Rerouted | undefined {
  const { peer, network, route } = takeover;
  if (route === undefined) return undefined;
  const gateway = gateways(peer).name;
  const subject = `${gateway} has the route ${routeText(route)}`;
  if (keepsItsRoute(takeover, gateways))
    return {
      gateway,
      is_cut: false,
      text: `${subject}, which is more specific than ${network.name} and keeps its traffic`,
    };
  const rules = rulesFrom(peer, access).filter(({ to }) =>
    to.some((side) => !side.isGateway && side.networks.includes(network)),
  );
  const isWhole = ({ to, ports }: ResolvedRule) =>
    ports === undefined && to.some(({ addresses }) => addresses.some((part) => contains(part, network.addresses)));
  const hasAll = ({ from }: ResolvedRule) =>
    lansOf(peer, access).every(({ addresses: lan }) =>
      from.some(({ addresses }) => addresses.some((part) => contains(part, lan))),
    );
  const whole = rules.find((rule) => isWhole(rule) && hasAll(rule));
  const when = network.peer_ids.every((id) => gateways(id).isAwaited) ? " when its gateway joins" : "";
  const taken = `${subject}. Arctic takes over ${network.name}${when}`;
  if (whole !== undefined)
    return {
      gateway,
      is_cut: false,
      text: `${taken}, and the rule ${whole.name} replaces that route for clients in ${shortNames(lansOf(peer, access).map(({ name }) => name))}`,
    };
  const text =
    rules.length > 0
      ? `${taken}, and then carries only what these rules allow: ${shortNames(rules.map(({ name }) => name))}`
      : `${taken}, and no rule replaces that route, so its traffic stops. To keep it: ${allowing([peer], network.name, access)}`;
  return { gateway, is_cut: true, text };
}

function returnedRoute(takeover: Takeover, gateways: Gateways): Rerouted | undefined {
  const { peer, network, route } = takeover;
  if (route === undefined || keepsItsRoute(takeover, gateways)) return undefined;
  const gateway = gateways(peer).name;
  return {
    gateway,
    is_cut: false,
    text: `${gateway} gives the traffic to ${network.name} back to the route ${routeText(route)}`,
  };
}

/** Reports each gateway of the network that some of the capturing sites cannot reach afterwards. */
function lostLogins(network: Site, takeovers: readonly Takeover[], access: Access, gateways: Gateways): Rerouted[] {
  return network.peer_ids.flatMap((id) => {
    const gateway = gateways(id);
    const { isAwaited, exit_policy } = gateway;
    const addresses = ownAddressesIn(network, gateway).map(formatAddress);
    if (network.device !== undefined || exit_policy?.allowHost.length || (addresses.length === 0 && !isAwaited))
      return [];
    const opensIt = ({ opens }: ResolvedRule) =>
      exit_policy?.hostRules && opens?.some(({ host }) => host.peer_id === id);
    const isPrivateLan = isPrivate(parseCidr(network.cidr) ?? network.addresses);
    // Other sites reach a private address behind NAT only through a VPN on the routers, which no gateway can see.
    const needsVpn = gateway.isBehindNat && isPrivateLan && takeovers.every(({ route }) => route === undefined);
    const isRouter = (peer: PeerId) =>
      lansOf(peer, access).some((lan) => !isOwnAddress(lan) && addressBesideRouter(lan, gateways) === undefined);
    const cut = [...new Set(takeovers.map(({ peer }) => peer))].filter(
      (peer) => !gateways(peer).isAwaited && (!needsVpn || isRouter(peer)) && !rulesFrom(peer, access).some(opensIt),
    );
    if (cut.length === 0) return [];
    const name = isAwaited ? network.name : gateway.name;
    const own = isAwaited
      ? `the gateway's own address in ${name}, when it joins`
      : `the gateway ${name} at ${addresses.join(", ")}`;
    const sites = shortNames(cut.map((peer) => gateways(peer).name));
    const remedy = `${allowing(cut, gatewaySelector(dnsNameOf(name)), access)} --ports ssh`;
    if (needsVpn)
      return {
        gateway: name,
        is_cut: false,
        text: `if another VPN carries logins from ${sites} to ${own}, keep them with a rule (${remedy})`,
      };
    const isPublicHost = !isPrivateLan && network.addresses.prefix === 32;
    const other = isPublicHost
      ? `. Or leave that address outside the tunnel: arctic networks add --peer ${dnsNameOf(name)} --own-address`
      : "";
    return {
      gateway: name,
      is_cut: true,
      text: `this ends any access from ${sites} to ${own}. To keep logins: ${remedy}${other}`,
    };
  });
}

function rulesFrom(peer: PeerId, { rules }: Access): ResolvedRule[] {
  const isLanOfPeer = ({ device, peer_ids }: Site) => device === undefined && peer_ids.includes(peer);
  return rules.filter(({ from }) => from.some(({ networks }) => networks.some(isLanOfPeer)));
}

function lansOf(peer: PeerId, { networks }: Access): Site[] {
  return networks.filter(
    ({ device, isInternet, peer_ids }) => device === undefined && !isInternet && peer_ids.includes(peer),
  );
}

function allowing(peers: readonly PeerId[], to: string, access: Access): string {
  const from = [...new Set(peers.flatMap((peer) => lansOf(peer, access)).map(({ name }) => name))];
  return `arctic access allow --from ${from.join() || "NETWORK"} --to ${to}`;
}

/** Formats a route as `ip route` does. */
function routeText({ cidr, link, via }: Route): string {
  return `${cidr}${via === undefined ? "" : ` via ${via}`} dev ${link}`;
}
