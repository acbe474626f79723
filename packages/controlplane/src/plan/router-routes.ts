/** Finds the gateways that are not their LAN's router, and the routes that such a router needs. Pure. */

import type { ChangeEffects } from "@arctic/client/schema";
import type { Access, Gateways, Network, ResolvedRule, Site } from "@arctic/core/access";
import { formatAddress } from "@arctic/core/cidr";
import { ownAddressesIn } from "@arctic/core/internal";
import { shortNames } from "./effect-text.ts";

type Note = NonNullable<ChangeEffects["rerouted"]>[number];

/** Stands for the addresses of all devices. */
export const DEVICE_RANGE = "the device range";
/** If more routers need new routes, one note names them all. */
const MOST_NOTES = 3;

/** Returns a gateway's address in the LAN, if that gateway itself reaches the internet through a router in the LAN. */
export function addressBesideRouter(lan: Network, gateways: Gateways): string | undefined {
  if (lan.device !== undefined || lan.cidr.endsWith("/0")) return undefined;
  const beside = lan.peer_ids.map(gateways).find((gateway) => {
    const routed = gateway.links.filter(({ is_uplink, has_router }) => is_uplink || has_router);
    return routed.length > 0 && routed.every((link) => ownAddressesIn(lan, { ...gateway, links: [link] }).length > 0);
  });
  return beside && ownAddressesIn(lan, beside).map(formatAddress)[0];
}

/**
 * Returns the destinations that a LAN's router must route to the gateway: the servers that the LAN's clients may reach,
 * and the clients that its servers answer. The internet is left out, because the gateway's own traffic needs that route.
 */
export function routerDestinations(name: string, { networks, rules }: Access): string[] {
  const lan = networks.find((network) => network.name === name);
  if (lan === undefined) return [];
  const hasLan = (side: ResolvedRule["from"]) => side.some((one) => !one.isGateway && one.networks.includes(lan));
  const sides = rules.flatMap(({ from, to }) => [
    ...(hasLan(from) ? to : []),
    ...(hasLan(to) && !lan.masquerade ? from : []),
  ]);
  const isLocal = ({ device, peer_ids }: Site) =>
    device === undefined && peer_ids.some((id) => lan.peer_ids.includes(id));
  const remote = sides.flatMap((side) => side.networks).filter((network) => !network.isInternet && !isLocal(network));
  return [...new Set(remote.map(({ name, device, cidr, as = cidr }) => (name === device ? DEVICE_RANGE : as)))].sort();
}

/** Says what a change asks of the routers beside which gateways stand. */
export function routerNotes(before: Access, after: Access, gateways: Gateways): Note[] {
  const formerByName = new Map(before.networks.map((network) => [network.name, network]));
  const affected = after.networks.flatMap((lan) => {
    const via = addressBesideRouter(lan, gateways);
    if (via === undefined) return [];
    const former = formerByName.get(lan.name);
    const isNew = former === undefined || addressBesideRouter(former, gateways) !== via;
    const known = new Set(isNew ? [] : routerDestinations(lan.name, before));
    const added = routerDestinations(lan.name, after).filter((destination) => !known.has(destination));
    const notes = [
      ...(added.length > 0 ? [{ text: routesText(lan.name, added, via) }] : []),
      ...(isNew && !lan.masquerade ? [{ text: masqueradeOffer(lan.name), masquerade: lan.name }] : []),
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

function routesText(network: string, destinations: readonly string[], via: string): string {
  return `the router in ${network} must route ${shortNames(destinations)} via ${via}`;
}
