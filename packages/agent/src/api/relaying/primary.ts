import { Refusal } from "@arctic/controlplane/agent";
import { LIMITS, type Millis, msFromRfc3339, type PeerBody, type PeerId } from "@arctic/core";
import type { Clock } from "../../base/host/clock.ts";
import type { Log } from "../../base/host/log.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { Answer, RequestOrigin } from "../http/message.ts";
import { MAX_HOPS } from "./relay.ts";

/** The members that carry out central operations: the primary, and the fallback while the primary does not answer. */
export interface Election {
  readonly primary: PeerId | undefined;
  readonly fallback: PeerId | undefined;
}

/** The role that a member claims in its own record. Records and the API call the field `entry`, and the primary `server`. */
export interface RoleClaim {
  readonly peer: PeerId;
  readonly entry: PeerBody["entry"];
}

/**
 * Gives each role to the member with the latest claim. The smaller id breaks a tie. Claims dated in the future are
 * ignored.
 */
export function electPrimary(claims: readonly RoleClaim[], now: Millis): Election {
  const primary = latest(claims, "server", now);
  return { primary, fallback: primary === undefined ? undefined : latest(claims, "fallback", now) };
}

/** Runs the election among the members that this peer knows, including itself. */
function currentElection(peer: LocalPeer, now: Millis): Election {
  const others = peer.otherMembers();
  const claims = [peer.identity.peerId, ...others.map(({ peerId }) => peerId)].map((id) => ({
    peer: id,
    entry: peer.bodyOf(id)?.entry,
  }));
  return electPrimary(claims, now);
}

function latest(claims: readonly RoleClaim[], role: "server" | "fallback", now: Millis): PeerId | undefined {
  const candidates = claims.flatMap(({ peer, entry }) => {
    const claimedAt = entry?.role === role ? msFromRfc3339(entry.claimed_at) : undefined;
    return claimedAt === undefined || claimedAt > now + LIMITS.clockToleranceMs ? [] : [{ peer, claimedAt }];
  });
  candidates.sort((a, b) => b.claimedAt - a.claimedAt || (a.peer < b.peer ? -1 : 1));
  return candidates[0]?.peer;
}

export interface CentralOperation {
  readonly here: () => Promise<Answer>;
  readonly there: (peer: PeerId) => Promise<Answer>;
}

/**
 * Runs a central operation on the primary, or on the fallback if the primary cannot be reached. If the cluster has no
 * primary, this peer runs it. If the outcome on the primary is unknown, the fallback is not tried. Throws Refusal.
 */
export async function atPrimary(
  { clock, log }: { readonly clock: Clock; readonly log: Log },
  peer: LocalPeer,
  origin: RequestOrigin,
  { here, there }: CentralOperation,
): Promise<Answer> {
  const self = peer.identity.peerId;
  const { primary, fallback } = currentElection(peer, clock.now());
  if (primary === undefined || primary === self) return here();
  const isLastHop = origin.type === "relay" && origin.hops >= MAX_HOPS;
  // With no hop left, use the link's state to decide whether the primary is reachable.
  if (isLastHop && peer.node.peers.get(primary)?.reachability === "connected")
    throw new Refusal(
      "PEER_UNREACHABLE",
      `the primary ${primary} has to do this: call it directly, or through a peer that is closer to it`,
    );
  try {
    return await there(primary);
  } catch (error) {
    if (!(error instanceof Refusal) || error.code !== "PEER_UNREACHABLE") throw error;
  }
  if (fallback === undefined) throw unreachable(`the primary ${primary} cannot be reached`);
  log.warn("primary.unreachable", { primary_peer: primary, fallback_peer: fallback });
  if (fallback === self) return here();
  try {
    return await there(fallback);
  } catch (error) {
    if (!(error instanceof Refusal) || error.code !== "PEER_UNREACHABLE") throw error;
    throw unreachable(`neither the primary ${primary} nor its fallback ${fallback} can be reached`);
  }
}

function unreachable(what: string): Refusal {
  return new Refusal(
    "PEER_UNREACHABLE",
    `${what}; nothing was changed. Start it again, or make another peer the primary: PUT /v1/peers/PEER_ID with entry {"role": "server"}`,
  );
}
