/** Tells the members that anybody can dial from those behind NAT. */

import { isIP } from "node:net";
import type { Client, Peer } from "@arctic/client";
import { type Cidr, isInCidr, parseAnyAddress, parseCidr } from "@arctic/core/cidr";
import { NOT_PUBLIC } from "@arctic/core/internal";
import { isAgent } from "@arctic/planner";
import type { SessionFlags } from "./session.ts";

/** Returns the only member with a public address, if it announces no name. */
export function onlyBareAddress(peers: readonly Peer[]): Peer | undefined {
  const agents = peers.filter(isAgent);
  const [hub, second] = agents.filter(isPublic);
  return hub && !second && agents.length > 1 && hub.addresses.map(hostOf).every(isIP) ? hub : undefined;
}

/** Returns a public relay, if the answering peer is behind NAT. */
export function publicStandIn(peers: readonly Peer[]): Peer | undefined {
  if (peers.some((peer) => peer.is_local && isPublic(peer))) return undefined;
  return peers.find(
    (peer) => peer.is_relay && peer.state === "connected" && peer.api_access === "full" && isPublic(peer),
  );
}

/** Returns the client with which to create a ticket, whose holder must dial the issuer. Flags can choose the issuer. */
export async function ticketIssuer(client: Client, { url, peer }: SessionFlags): Promise<Client> {
  // A credential may invite without the right to list the peers.
  const peers = (url ?? peer) === undefined ? await client.allPeers().catch(() => []) : [];
  const issuer = publicStandIn(peers);
  return issuer === undefined ? client : client.viaPeer(issuer.id);
}

/** A peer behind NAT also announces its router's address, but only after its own. */
function isPublic({ addresses, fixed_addresses = [] }: Peer): boolean {
  return [...addresses.slice(0, 1), ...fixed_addresses].some((text) => {
    const address = parseAnyAddress(hostOf(text));
    return address === undefined || !NOT_PUBLIC.some((cidr) => isInCidr(parseCidr(cidr) as Cidr, address));
  });
}

function hostOf(address: string): string {
  return address.replace(/^\[|\]?:\d+$/g, "");
}
