import type { PeerId } from "@arctic/core";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { Answer, RequestOrigin } from "../http/message.ts";
import { Problem } from "../http/problem.ts";
import { entryPeersOf } from "../relaying/entry-peer.ts";
import { MAX_HOPS } from "../relaying/relay.ts";
import type { ApiContext } from "../resources/context.ts";

export interface CentralWork {
  readonly here: () => Promise<Answer>;
  readonly there: (peer: PeerId) => Promise<Answer>;
}

/**
 * Has the entry peer carry out a central operation: the server, or the fallback if the server cannot be reached. In a
 * cluster without an entry peer, this peer does it itself. If the server's outcome is unknown, the fallback does not try.
 * Throws Problem.
 */
export async function atEntry(
  context: ApiContext,
  peer: LocalPeer,
  origin: RequestOrigin,
  { here, there }: CentralWork,
): Promise<Answer> {
  const self = peer.identity.peerId;
  const { server, fallback } = entryPeersOf(peer, context.clock.now());
  if (server === undefined || server === self) return here();
  const isUsedUp = origin.type === "relay" && origin.hops >= MAX_HOPS;
  // If no hop is left, the state of the link says whether the server can be reached.
  if (isUsedUp && peer.node.peers.get(server)?.reachability === "connected")
    throw new Problem(
      "PEER_UNREACHABLE",
      `the entry peer ${server} has to do this: call it directly, or one hop nearer`,
    );
  try {
    return await there(server);
  } catch (error) {
    if (!(error instanceof Problem) || error.code !== "PEER_UNREACHABLE") throw error;
  }
  if (fallback === undefined) throw unreachable(`the entry peer ${server} cannot be reached`);
  context.log.warn("entry.server_unreachable", { server_peer: server, fallback_peer: fallback });
  if (fallback === self) return here();
  try {
    return await there(fallback);
  } catch (error) {
    if (!(error instanceof Problem) || error.code !== "PEER_UNREACHABLE") throw error;
    throw unreachable(`neither the entry peer ${server} nor its fallback ${fallback} can be reached`);
  }
}

function unreachable(what: string): Problem {
  return new Problem(
    "PEER_UNREACHABLE",
    `${what}; nothing was changed. Start it again, or make another peer the entry: PUT /v1/peers/PEER_ID with entry {"role": "server"}`,
  );
}
