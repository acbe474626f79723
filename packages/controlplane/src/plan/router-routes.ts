/** Finds the gateways that are not their LAN's router, and the routes that such a router needs. Pure. */

import type { ChangeEffects } from "@arctic/client/schema";
import type { Access, Gateway, Gateways, Network, ResolvedRule, Site } from "@arctic/core/access";
import { contains, isOwnAddress, overlaps } from "@arctic/core/access";
import { type Cidr, formatAddress, formatCidr, networkOf, parseCidr } from "@arctic/core/cidr";
import { ownAddressesIn } from "@arctic/core/internal";
import { NOT_PUBLIC } from "@arctic/core/internal/base";
import { shortNames } from "./effect-text.ts";

type Note = NonNullable<ChangeEffects["rerouted"]>[number];

/** Stands for the addresses of all devices. */
export const DEVICE_RANGE = "the device range";
/** If more routers need new routes, one note names them all. */
const MOST_NOTES = 3;

/**
 * Returns the address via which a LAN's router reaches a gateway, if that gateway itself reaches the internet through this
 * router. The LAN is the gateway's own, or another one behind the router.
 */
export function addressBesideRouter(lan: Network, gateways: Gateways): string | undefined {
  if (lan.device !== undefined || lan.cidr.endsWith("/0") || isOwnAddress(lan)) return undefined;
  return lan.peer_ids
    .map(gateways)
    .map((gateway) => {
      const routed = gateway.links.filter(({ is_uplink, has_router }) => is_uplink || has_router);
      const addresses = routed.map((link) => addressFacing(lan, gateway, link));
      return addresses.includes(undefined) ? undefined : addresses[0];
    })
    .find(Boolean);
}

/** Returns the gateway's address on an interface with a default route, if that interface leads to the LAN. */
function addressFacing(lan: Network, gateway: Gateway, link: Gateway["links"][number]): string | undefined {
  // A network of one address, which is the gateway's own, has no machines that need a router.
  if (isAttached(lan, gateway) && /^[\d.]+\/32$|\/128$/.test(lan.cidr)) return undefined;
  if (isAttached(lan, gateway)) return ownAddressesIn(lan, { ...gateway, links: [link] }).map(formatAddress)[0];
  const real = parseCidr(lan.cidr);
  const overlapsLan = (text: string): boolean => [networkOf(text)].some((one) => one && real && overlaps(one, real));
  const isElsewhere =
    gateway.routes?.some((route) => route.link !== link.name && overlapsLan(route.cidr)) ||
    gateway.links.some((other) => other !== link && other.addresses.some(overlapsLan));
  if (real === undefined || !isPrivate(real) || isElsewhere || gateway.faults.some(({ cidr }) => cidr === lan.cidr))
    return undefined;
  const address = link.addresses.find((text) =>
    [networkOf(text)].some((one) => one?.family === real.family && isPrivate(one)),
  );
  return address?.replace(/\/.*/, "");
}

const isAttached = (lan: Network, gateway: Gateway): boolean => ownAddressesIn(lan, gateway).length > 0;

export const isPrivate = (cidr: Cidr): boolean => NOT_PUBLIC.some((text) => contains(parseCidr(text) as Cidr, cidr));

/**
 * Returns the destinations that a LAN's router must route to the gateway: the servers that the LAN's clients may reach,
 * and the clients that its servers answer. The whole internet is left out, because the gateway's own traffic needs that route.
 */
export const routerDestinations = (name: string, access: Access): string[] =>
  remoteRanges(name, access).filter((range) => !range.endsWith("/0"));

/** Whether a rule sends the LAN to the internet through another site. */
const usesRemoteInternet = (name: string, access: Access): boolean =>
  remoteRanges(name, access).some((range) => range.endsWith("/0"));

function remoteRanges(name: string, { networks, rules }: Access): string[] {
  const lan = networks.find((network) => network.name === name);
  if (lan === undefined) return [];
  const hasLan = (side: ResolvedRule["from"]) => side.some((one) => !one.isGateway && one.networks.includes(lan));
  const sides = rules.flatMap(({ from, to }) => [
    ...(hasLan(from) ? to : []),
    ...(hasLan(to) && !lan.masquerade ? from : []),
  ]);
  const isLocal = ({ device, peer_ids }: Site) =>
    device === undefined && peer_ids.some((id) => lan.peer_ids.includes(id));
  const ranges = sides.flatMap(({ networks: selected, selector }) =>
    selected
      .filter((network) => !isLocal(network))
      .map(({ name, device, isInternet, cidr, as = cidr }) => {
        const part = isInternet ? parseCidr(selector) : undefined;
        return name === device ? DEVICE_RANGE : part ? formatCidr(part) : as;
      }),
  );
  // A route to addresses that the site uses itself would replace the router's own route to its LAN.
  const atSite = networks.filter((one) => isLocal(one) && !one.isInternet).flatMap(({ cidr }) => parseCidr(cidr) ?? []);
  const isAtSite = (range: string) => [parseCidr(range)].some((one) => one && atSite.some((own) => contains(own, one)));
  return [...new Set(ranges)].filter((range) => !isAtSite(range)).sort();
}

/** Says what a change asks of the routers beside which gateways stand. */
export function routerNotes(before: Access, after: Access, gateways: Gateways): Note[] {
  const formerByName = new Map(before.networks.map((network) => [network.name, network]));
  const affected = after.networks.flatMap((lan) => {
    const via = addressBesideRouter(lan, gateways);
    if (via === undefined) return [];
    const former = formerByName.get(lan.name);
    const isNew = former?.cidr !== lan.cidr || addressBesideRouter(former, gateways) !== via;
    const known = new Set(isNew ? [] : routerDestinations(lan.name, before));
    const added = routerDestinations(lan.name, after).filter((destination) => !known.has(destination));
    const isRedirected = usesRemoteInternet(lan.name, after) && (isNew || !usesRemoteInternet(lan.name, before));
    const isInLan = lan.peer_ids.some((id) => isAttached(lan, gateways(id)));
    const notes = [
      ...(added.length > 0 ? [{ text: routesText(lan.name, added, via) }] : []),
      ...(isRedirected ? [{ text: defaultRouterText(lan.name, via) }] : []),
      ...(isNew && isInLan && !lan.masquerade ? [{ text: masqueradeOffer(lan.name), masquerade: lan.name }] : []),
    ];
    return notes.length === 0 ? [] : { lan, notes };
  });
  const noteOn = (lans: readonly Site[], text: string): Note => {
    const names = lans.flatMap(({ peer_ids }) => peer_ids.map((id) => gateways(id).name));
    return { gateway: shortNames(names), is_cut: false, text };
  };
  if (affected.length <= MOST_NOTES)
    return affected.flatMap(({ lan, notes }) => notes.map((note) => ({ ...noteOn([lan], note.text), ...note })));
  const lans = affected.map(({ lan }) => lan);
  const names = shortNames(lans.map(({ name }) => name));
  return [noteOn(lans, `the routers in ${names} need routes to their gateways, which arctic networks get NAME lists`)];
}

export function masqueradeOffer(network: string): string {
  return `the gateway of ${network} is not that LAN's router, so its servers reply through the router, whose firewall may drop their replies. Masquerading avoids that (arctic networks update ${network} --masquerade)`;
}

function defaultRouterText(network: string, via: string): string {
  return `the machines in ${network} reach the internet through another site only if they use ${via} as their default router, which their DHCP server can name. That gateway itself must keep its router`;
}

function routesText(network: string, destinations: readonly string[], via: string): string {
  return `the router in ${network} must route ${shortNames(destinations)} via ${via}`;
}
