/** Decides which peer a command acts on if no flag names one. Failover between agents must not change that peer. */

import type { Client, Peer } from "@arctic/client";
import { boundTo } from "./clients.ts";
import { isEnded } from "./pick.ts";
import type { ClusterSession, SessionFlags } from "./session.ts";

/**
 * Returns the configuration's default peer, whichever agent has listed the peers. Returns the answering peer if `--url` or
 * `--peer` has chosen it, or if the default peer is gone or takes no commands.
 */
export function targetOf({ cluster }: ClusterSession, flags: Pick<SessionFlags, "peer">, peers: readonly Peer[]): Peer {
  const usualId = flags.peer === undefined ? (cluster?.default_peer ?? cluster?.peers[0]?.peer_id) : undefined;
  const usual = peers.find((peer) => peer.id === usualId && !isEnded(peer) && peer.api_access !== "internal");
  const target = usual ?? peers.find(({ is_local }) => is_local);
  if (target === undefined) throw new Error("the answering peer is not in its own list of peers");
  return target;
}

/** Returns a client whose calls all reach the command's target. */
export async function clientOfTarget(session: ClusterSession, flags: Pick<SessionFlags, "peer">): Promise<Client> {
  return boundTo(targetOf(session, flags, await session.client.allPeers()).id, session);
}
