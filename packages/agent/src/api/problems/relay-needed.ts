/** Recognizes two peers that need a relay, and chooses the member to suggest. */

import { isDown } from "@arctic/controlplane/agent";
import type { PeerId, PeerView } from "@arctic/core";
import { type Fault, fault } from "@arctic/core/faults";
import type { LocalPeer } from "../../peer/local-peer.ts";

/** Replaces the faults of the link and the tunnel to each peer that needs a relay with one fault. */
export function withRelaysNeeded(peer: LocalPeer, faults: readonly Fault[]): Fault[] {
  const isOfPath = ({ code }: Fault) => code === "no_link" || code === "no_tunnel";
  if (!faults.some(isOfPath)) return [...faults];
  const needOf = relayNeeds(peer);
  const needByPeer = new Map<string, Fault>();
  const others = faults.filter((one) => {
    const { peer_id = "" } = one.facts;
    const need = isOfPath(one) ? needOf(peer_id as PeerId) : undefined;
    if (need !== undefined) needByPeer.set(peer_id, { ...need, facts: { ...need.facts, peer_id } });
    return need === undefined;
  });
  return [...others, ...needByPeer.values()];
}

/**
 * Returns a function that tells whether a relay would connect this host with another peer. That is so if other members
 * reach that peer, but neither the agents nor the data planes have a link, and this host has no working relay.
 */
export function relayNeeds(peer: LocalPeer): (other: PeerId) => Fault | undefined {
  const hasDataLink = (id: PeerId) => (peer.dataplane.linkTo(id)?.links_open ?? 0) > 0;
  const isRelay = (id: PeerId) => peer.bodyOf(id)?.is_relay === true;
  const members = peer.otherAgents();
  const hasRelay = members.some(({ peerId }) => isRelay(peerId) && hasDataLink(peerId));
  const candidates = members.filter(
    ({ peerId, link }) => link !== undefined && !isRelay(peerId) && peer.bodyOf(peerId)?.pegasus !== undefined,
  );
  const relay = hasRelay ? undefined : bestRelay(peer, candidates);
  return (other) => {
    const view = peer.node.peers.get(other);
    if (relay === undefined || view === undefined) return undefined;
    if (view.link !== undefined || view.reachedBy === 0 || isDown(view) || hasDataLink(other)) return undefined;
    const name = peer.nameOf(relay);
    const isUnique = name !== "" && members.filter((one) => peer.nameOf(one.peerId) === name).length === 1;
    return fault("no_link", {
      cause: "relay_needed",
      peer_name: peer.nameOf(other) || other,
      relay: isUnique ? name : relay,
    });
  };
}

/** Prefers the member that most others reach, and among equals a member that is not metered. */
function bestRelay(peer: LocalPeer, candidates: readonly PeerView[]): PeerId | undefined {
  const cost = ({ peerId }: PeerView) => Number(peer.bodyOf(peerId)?.is_metered === true);
  return candidates.toSorted((a, b) => b.reachedBy - a.reachedBy || cost(a) - cost(b))[0]?.peerId;
}
