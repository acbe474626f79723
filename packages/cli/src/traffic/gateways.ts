import type { Client, Peer } from "@arctic/client";
import { createGatewayPoll, type GatewayPoll } from "@arctic/client/portable";
import { isAgent } from "@arctic/controlplane";
import { pickPeer } from "../session/pick.ts";

/** Limits concurrent requests, because a single agent relays them all and keeps 200 client connections open. */
const CONCURRENCY = 64;

/** Returns the peer with this name or id, or else every member that runs an agent. */
export async function gatewaysToAsk(client: Client, only: string | undefined): Promise<Peer[]> {
  const peers = await client.viaPeer(undefined).allPeers();
  if (only !== undefined) return [pickPeer(peers, only)];
  return peers.filter(isAgent).sort((a, b) => a.name.localeCompare(b.name));
}

/** Creates a poll whose requests are relayed by the called agent. */
export function pollThrough<T>(
  client: Client,
  patienceMs: number,
  ask: (gateway: Client) => Promise<T>,
): GatewayPoll<T> {
  return createGatewayPoll({ ask: ({ id }) => ask(client.viaPeer(id)), concurrency: CONCURRENCY, patienceMs });
}
