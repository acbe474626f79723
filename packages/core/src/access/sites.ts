/** Networks in force, their conflicts, and the parts of them that rules select. */

import type { Cidr } from "../encoding/cidr.ts";
import { isInCidr, parseAnyAddress, parseCidr } from "../encoding/cidr.ts";
import type { FactsOf } from "../faults/fault.ts";
import { fault, faultText } from "../faults/fault.ts";
import { contains, overlaps } from "./match.ts";
import type { GatewayHost } from "./names.ts";
import type { Network } from "./networks.ts";
import { isOwnAddress } from "./networks.ts";
import { hostOf } from "./site-index.ts";
import { ALL } from "./values.ts";

/** A network in force. */
export interface Site extends Network {
  /** The network's addresses as other sites and rules see them. */
  readonly addresses: Cidr;
  readonly isInternet: boolean;
}

/** Why a network is not in force. These are the facts of the faults `network_conflict` and `device_conflict`. */
export type ConflictFacts = FactsOf<"not_in_force">;

export function siteOf(network: Network): Site | undefined {
  const addresses = parseCidr(network.as ?? network.cidr);
  return addresses && { ...network, addresses, isInternet: addresses.prefix === 0 };
}

export function conflictOf(site: Site, others: readonly Site[]): ConflictFacts | undefined {
  if (site.name === ALL || site.groups.includes(ALL)) return { cause: "name_reserved" };
  if (site.isInternet && site.groups.length > 0) return { cause: "internet_in_group" };
  if (site.groups.includes(site.name)) return { cause: "group_is_own_name" };
  if (site.first_name !== undefined && site.groups.includes(site.first_name))
    return { cause: "group_is_first_name", group: site.first_name, other: site.name };
  for (const other of others) {
    if (other.name === site.name) return { cause: other.device ? "name_of_device" : "name_of_network" };
    if (other.groups.includes(site.name)) return { cause: "name_of_group", other: other.name };
    if (site.groups.includes(other.name)) return { cause: "group_is_network", group: other.name };
    if (other.first_name !== undefined && site.groups.includes(other.first_name))
      return { cause: "group_is_first_name", group: other.first_name, other: other.name };
    if (site.isInternet !== other.isInternet || !overlaps(site.addresses, other.addresses)) continue;
    const facts = { cidr: site.as ?? site.cidr, other: other.name, other_cidr: other.as ?? other.cidr };
    if (site.isInternet) return { cause: "internet_overlaps", ...facts };
    return { cause: site.device ? "device_overlaps" : "network_overlaps", ...facts };
  }
  return undefined;
}

export function conflictText(facts: ConflictFacts | undefined): string | undefined {
  return facts && faultText(fault("not_in_force", facts));
}

/** The networks and addresses that one selector of a rule stands for. */
export interface Selection {
  /** Identifies the selection. If `cut` is present, it is no selector that a rule could have: see {@link uncut}. */
  readonly selector: string;
  readonly networks: readonly Site[];
  /** These CIDRs do not overlap. */
  readonly addresses: readonly Cidr[];
  /** Present if the selector is a named server. */
  readonly isServer?: true;
  /** Present if the selector is a gateway. It then also counts as a named server. */
  readonly isGateway?: true;
  /** Present if a rule's exceptions have taken `holes` out of `whole`. The other fields describe the remainder. */
  readonly cut?: { readonly whole: Selection; readonly holes: readonly Cidr[]; readonly parts: readonly Part[] };
}

/** Selected addresses in one network. */
export interface Part {
  readonly network: Site;
  readonly cidr: Cidr;
}

/** Returns the selection as its rule names it, without regard to the rule's exceptions. */
export function uncut(selection: Selection): Selection {
  return selection.cut?.whole ?? selection;
}

/** One of a gateway's own addresses, as other sites see it. */
export interface GatewayAddress {
  readonly host: GatewayHost;
  readonly network: Site;
  readonly cidr: Cidr;
}

/** Returns each network of a selection with the part of it that is selected. A network may have several parts. */
export function partsOf({ selector, networks, addresses, isServer, cut }: Selection): Part[] {
  if (cut !== undefined) return [...cut.parts];
  const isPart = isServer || (selector.includes("/") && addresses.length === 1);
  return networks.flatMap((network) => {
    const parts = isPart ? addresses.filter((part) => contains(network.addresses, part)) : [network.addresses];
    return parts.map((cidr) => ({ network, cidr }));
  });
}

/** Returns the single addresses that a selector names. A LAN, a group and `all` name none. */
export function hostsIn({ selector, networks, addresses, isServer, cut }: Selection): readonly Cidr[] {
  if (cut !== undefined) return hostsIn(cut.whole).length > 0 ? addresses : [];
  const isHost = networks.length === 1 && networks.every((one) => one.name === selector && isOwnAddress(one));
  return isServer || isHost || /^[\d.]+\/32$|\/128$/.test(selector) ? addresses : [];
}

/** @param publicIn returns the addresses that belong to the internet */
export function gatewayAddressesIn(
  networks: readonly Site[],
  hosts: readonly GatewayHost[],
  publicIn: (internet: Site) => readonly Cidr[],
): GatewayAddress[] {
  const hostById = new Map(hosts.map((host) => [host.peer_id, host]));
  const gatewaysOf = ({ peer_ids }: Site) => peer_ids.flatMap((id) => hostById.get(id) ?? []);
  return networks
    .filter(({ device }) => device === undefined)
    .flatMap((network) => {
      if (isOwnAddress(network)) return gatewaysOf(network).map((host) => ({ host, network, cidr: network.addresses }));
      const real = parseCidr(network.cidr) ?? network.addresses;
      const parts = network.isInternet ? publicIn(network) : [real];
      const offset = network.addresses.network - real.network;
      return (network.isInternet ? hosts : gatewaysOf(network)).flatMap((host) =>
        host.addresses
          .flatMap((text) => parseAnyAddress(text) ?? [])
          .filter((address) => parts.some((part) => isInCidr(part, address)))
          .map(({ family, value }) => ({ host, network, cidr: hostOf({ family, value: value + offset }) })),
      );
    });
}
