/** Calls a member directly or, if the two have no link, through a neighbour of both. Two branches behind NAT have no link. */

import { peerId } from "@arctic/client/schema";
import { isDown } from "@arctic/controlplane/agent";
import type { PeerId } from "@arctic/core";
import { LIMITS } from "@arctic/core";
import * as z from "zod";
import { systemClock } from "../../base/host/clock.ts";
import { parsedCall } from "../../base/transport/call-text.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { CallOutcome } from "../../peer/pending.ts";

const forwardedSchema = z.object({ forward_to: peerId, body: z.string() });

/** The next peer takes a forwarded call for the neighbour's own. So only requests with a token, and harmless questions, pass. */
const forwardableSchema = z.union([
  z.object({ format: z.literal(1), token: z.string() }),
  z.object({ question: z.literal("handshakes") }),
]);

const outcomeSchema = z.discriminatedUnion("type", [
  z.object({ type: z.literal("answered"), body: z.string() }),
  z.object({ type: z.literal("failed"), wasSent: z.boolean() }),
]);

const NOT_SENT = { type: "failed", wasSent: false } as const;
const MAX_NEIGHBOURS = 3;

export async function callMember(peer: LocalPeer, to: PeerId, body: string): Promise<CallOutcome> {
  const view = peer.node.peers.get(to);
  const isBehindOthers = view?.reachability === "unreachable" && !isDown(view);
  if (!isBehindOthers && !(await staysUnlinked(peer, to))) return peer.call(to, body);
  // Both ends can probably dial a neighbour that this peer has dialled.
  const neighbours = peer
    .otherAgents()
    .filter(({ reachability }) => reachability === "connected")
    .sort((a, b) => b.provenAddresses.length - a.provenAddresses.length);
  for (const { peerId } of neighbours.slice(0, MAX_NEIGHBOURS)) {
    const outer = await peer.call(peerId, JSON.stringify({ forward_to: to, body }));
    // An agent that cannot forward answers that the call is malformed.
    const outcome = outer.type === "failed" ? outer : (parsedCall(outcomeSchema, outer.body) ?? NOT_SENT);
    if (outcome.type === "answered" || outcome.wasSent) return outcome;
  }
  // In a large cluster, most peers are dialled only when they are needed, and that dial may just be slow.
  const isDialling =
    peer.node.peers.get(to)?.reachability === "idle" && peer.otherMembers().length >= LIMITS.fullMeshPeers;
  return isDialling || (isBehindOthers && !(await staysUnlinked(peer, to))) ? peer.call(to, body) : NOT_SENT;
}

/** Passes another agent's call on over an existing link. Returns `undefined` if the text does not ask for that. */
export async function answerForwarded(
  peer: LocalPeer | undefined,
  from: PeerId,
  text: string,
): Promise<string | undefined> {
  const call = parsedCall(forwardedSchema, text);
  if (call === undefined || peer?.isFollower(from) !== false) return undefined;
  const mayPass =
    peer.node.peers.get(call.forward_to)?.reachability === "connected" && parsedCall(forwardableSchema, call.body);
  return JSON.stringify(mayPass ? await peer.call(call.forward_to, call.body) : NOT_SENT);
}

const LINK_WAIT_MS = 700;

/**
 * Dials a peer, and returns true if it is still not connected after a
 * short wait. An empty call starts the dial, because the real request would stay queued and could be carried out after
 * its caller was told that it failed.
 */
async function staysUnlinked(peer: LocalPeer, to: PeerId): Promise<boolean> {
  if (peer.node.peers.get(to)?.reachability === "connected") return false;
  await Promise.race([peer.call(to, "{}"), new Promise<void>((resolve) => systemClock.after(LINK_WAIT_MS, resolve))]);
  return peer.node.peers.get(to)?.reachability !== "connected";
}
