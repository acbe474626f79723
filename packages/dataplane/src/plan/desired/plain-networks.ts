import { contains, overlaps, without } from "@arctic/core/match";
import { type Cidr, formatCidr, isInCidr, moved, outermost, Prefixes, parseCidr } from "../../base/addresses/cidr.ts";
import { OVERLAY_NETWORK } from "../../base/addresses/overlay.ts";
import { joinsNetworks, type Leg } from "../contract/legs.ts";
import type { Packet } from "../contract/match.ts";
import type { RouteTable } from "../contract/route-table.ts";

/**
 * Decides which packets travel in plain WireGuard, without VXLAN. WireGuard identifies a peer by a packet's address, so
 * a packet between networks is plain if each of its addresses belongs to one gateway alone. Pure.
 *
 * Two gateways may have different plans for a moment. Each therefore tells the other which sources it is ready for, and
 * sends plain packets only from the sources that it was told.
 */

/** The networks of one peer, as CIDRs. */
export interface PlainNetworks {
  /** The networks that only this peer has. The peer learns this list, and this host sends plain packets to them. */
  readonly offered: readonly string[];
  /**
   * WireGuard's allowed IPs: the offered networks, and those offered earlier that the peer still has. A network that
   * gets a second gateway therefore loses no packet while its first gateway has yet to learn of the change.
   */
  readonly accepted: readonly string[];
  /** The real addresses at this site from which the peer takes plain packets. */
  readonly sources: readonly string[];
}

export const NO_PLAIN_NETWORKS: PlainNetworks = { offered: [], accepted: [], sources: [] };

/** What a host remembers about plain packets, by peer id. */
export interface PlainHistory {
  /** The networks that each peer has offered to this host. */
  readonly heard: ReadonlyMap<string, readonly string[]>;
  /** The networks that this host has accepted from each peer so far. */
  readonly accepted: ReadonlyMap<string, readonly string[]>;
}

/** An offer fits into one packet. If a peer has more networks, the smallest use VXLAN. */
export const MOST_OFFERED = 64;

/** Returns the networks by peer id. Peers that share no rule with this host are absent. */
export function plainNetworksOf(table: RouteTable, history: PlainHistory | undefined): Map<string, PlainNetworks> {
  const legsByPeer = Map.groupBy(table.legs.filter(joinsNetworks), ({ peerId }) => peerId);
  const networksByPeer = new Map([...legsByPeer].map(([peerId, legs]) => [peerId, farNetworksOf(legs, table)]));
  const shared = overlapping([...parsed([OVERLAY_NETWORK]), ...[...networksByPeer.values()].flat()]);
  return new Map(
    [...networksByPeer].map(([peerId, networks]) => {
      const offered = networks
        .filter((network) => !shared.has(formatCidr(network)))
        .sort((a, b) => sizeBits(b) - sizeBits(a))
        .slice(0, MOST_OFFERED);
      const kept = parsed(history?.accepted.get(peerId)).filter((old) => networks.some((one) => contains(one, old)));
      const plain = {
        offered: offered.map(formatCidr),
        accepted: outermost([...offered, ...kept]).map(formatCidr),
        sources: realAddressesOf(parsed(history?.heard.get(peerId)), table).map(formatCidr),
      };
      return [peerId, plain];
    }),
  );
}

/** Whether a packet between networks is plain on its way to this peer. It has its real source address. */
export const isPlain = ({ offered, sources }: PlainNetworks, { source, destination }: Packet): boolean =>
  parsed(sources).some((one) => isInCidr(one, source)) && parsed(offered).some((one) => isInCidr(one, destination));

/** The networks at the far end of these legs, without overlaps. The internet belongs to no gateway. */
function farNetworksOf(legs: readonly Leg[], { clients }: RouteTable): Cidr[] {
  const exit = legs.find(({ role }) => role === "exit");
  const texts = legs.flatMap(({ role, routes }) =>
    routes.flatMap((route) => (role === "entry" ? route.dest_cidr : route.source_cidr) ?? []),
  );
  const all = [...parsed([...new Set(texts)]), ...(exit === undefined ? [] : clients.of(exit))];
  return outermost(all.filter(({ prefix }) => prefix > 0));
}

/** Returns the CIDRs of the networks that overlap another item of the list. */
function overlapping(networks: readonly Cidr[]): Set<string> {
  const outer = new Prefixes(outermost(networks));
  const groups = Map.groupBy(networks, (network) => formatCidr(outer.longestAround(network) ?? network));
  return new Set([...groups.values()].flatMap((group) => (group.length > 1 ? group.map(formatCidr) : [])));
}

/** Returns the addresses that lie in these networks once this site's mapped networks are translated. */
function realAddressesOf(networks: readonly Cidr[], { mapped }: RouteTable): Cidr[] {
  const translated = mapped.flatMap(({ real, seen }) => [real, seen]);
  return outermost(
    networks.flatMap((network) => [
      ...without(network, translated),
      ...mapped
        .filter(({ seen }) => overlaps(seen, network))
        .map(({ seen, real }) => (contains(network, seen) ? real : moved(network, seen, real))),
    ]),
  );
}

const sizeBits = ({ family, prefix }: Cidr): number => (family === 4 ? 32 : 128) - prefix;

const parsed = (texts: readonly string[] = []): Cidr[] => texts.flatMap((text) => parseCidr(text) ?? []);
