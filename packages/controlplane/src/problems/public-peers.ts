/** Tells the members that anybody can dial from those behind NAT. */

import type { Peer } from "@arctic/client";
import { type Cidr, isInCidr, parseAnyAddress, parseCidr } from "@arctic/core/cidr";
import { NOT_PUBLIC } from "@arctic/core/internal/base";
import { isAgent } from "../resources/configuration.ts";

/** Returns the only member with a public address, if it announces no name. */
export function onlyBareAddress(peers: readonly Peer[]): Peer | undefined {
  const hub = onlyPublicPeer(peers);
  return hub?.addresses.map(hostOf).every(parseAnyAddress) ? hub : undefined;
}

/** Returns the member on which all others depend, because no other member has a public address. */
export function onlyPublicPeer(peers: readonly Peer[]): Peer | undefined {
  const agents = peers.filter(isAgent);
  const [hub, second] = agents.filter(isPublic);
  return !second && agents.length > 1 ? hub : undefined;
}

/** Returns a public relay, if the answering peer is behind NAT. */
export function publicStandIn(peers: readonly Peer[]): Peer | undefined {
  if (peers.some((peer) => peer.is_local && isPublic(peer))) return undefined;
  return peers.find(
    (peer) => peer.is_relay && peer.state === "connected" && peer.api_access === "full" && isPublic(peer),
  );
}

/** A peer behind NAT also announces its router's address, but only after its own. */
function isPublic({ addresses, fixed_addresses }: Peer): boolean {
  return [...addresses.slice(0, 1), ...fixed_addresses].some(isPublicAddress);
}

/** Takes `HOST:PORT`. A name counts as public. */
export function isPublicAddress(text: string): boolean {
  const address = parseAnyAddress(hostOf(text));
  return address === undefined || !NOT_PUBLIC.some((cidr) => isInCidr(parseCidr(cidr) as Cidr, address));
}

function hostOf(address: string): string {
  return address.replace(/^\[|\]?:\d+$/g, "");
}
