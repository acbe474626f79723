/**
 * Decides what this peer may say about the other sites. "No member reaches it" is evidence against a site only while
 * this peer hears from other members. A peer that hears from none is probably cut off itself, and knows nothing.
 */

import { isDown, twinsOf } from "@arctic/controlplane/agent";
import type { Millis, PeerId, PeerView } from "@arctic/core";
import type { LocalPeer } from "./local-peer.ts";
import { hasMeteredPath } from "./quiet-paths.ts";
import { noteOwnerDown, stateReportOfPeer } from "./state-report.ts";

export interface Presence {
  /** True if at least two gateways of other sites exist, and neither an agent nor a data plane of them answers. */
  readonly isCutOff: boolean;
  /** The peers that may be up or down. */
  readonly unknown: ReadonlySet<PeerId>;
}

export interface Evidence {
  /** The members that run an agent, except this peer's twins: a twin answers over the LAN even without an uplink. */
  readonly remote: readonly PeerView[];
  /** The peers whose data plane answers this host, although their agent is down. */
  readonly withoutAgent: readonly string[];
  /** The peers that were down while this peer still heard from another site. Their failures are their own. */
  readonly provenDown?: ReadonlySet<PeerId>;
  isMetered(peer: PeerId): boolean;
  readonly now: Millis;
}

/** After an outage of this site, the other sites get this long to reconnect before they count as down. */
const RECONNECT_MS = { ordinary: 15_000, metered: 90_000 } as const;

/** After a restart, a peer counts as down from this long after it was last seen. */
const LONGEST_SILENCE_MS = 3_600_000;

/** Since when each peer has been reported as down. */
const downSinceByAgent = new WeakMap<LocalPeer, ReadonlyMap<PeerId, Millis>>();

export function presenceOf(peer: LocalPeer): Presence {
  const twins = twinsOf(peer);
  const remote = peer.otherAgents().filter(({ peerId }) => !twins.has(peerId));
  const lastContactAt = Math.max(...remote.map(({ lastSeenAt = 0 }) => lastSeenAt));
  const isAlone = !remote.some(isHeardOf);
  const downSince = ({ peerId, lastSeenAt = Infinity }: PeerView) =>
    Math.min(downSinceByAgent.get(peer)?.get(peerId) ?? Infinity, isAlone ? lastSeenAt + LONGEST_SILENCE_MS : Infinity);
  return presenceFrom({
    remote,
    provenDown: new Set(
      remote.filter((view) => isDown(view) && downSince(view) < lastContactAt).map(({ peerId }) => peerId),
    ),
    withoutAgent: stateReportOfPeer(peer, peer.identity.peerId)?.without_agent ?? [],
    isMetered: (id) => hasMeteredPath(peer, id),
    now: peer.clock.now(),
  });
}

/** Marks the reports of the peers that are down. Call it about once a second. */
export function noteAbsences(peer: LocalPeer): void {
  const down = peer.otherMembers().filter(isDown);
  const before = downSinceByAgent.get(peer);
  const unknown = down.length === 0 ? undefined : presenceOf(peer).unknown;
  const reported = down.filter(({ peerId }) => !unknown?.has(peerId));
  downSinceByAgent.set(peer, new Map(reported.map(({ peerId }) => [peerId, before?.get(peerId) ?? peer.clock.now()])));
  for (const { peerId } of down) noteOwnerDown(peer, peerId);
}

/** Pure. */
export function presenceFrom(evidence: Evidence): Presence {
  const { withoutAgent, provenDown } = evidence;
  const remote = evidence.remote.filter(({ peerId }) => !provenDown?.has(peerId));
  const idsOf = (views: readonly PeerView[]) => new Set(views.map(({ peerId }) => peerId));
  if (remote.some(isHeardOf)) return { isCutOff: false, unknown: idsOf(reconnecting({ ...evidence, remote })) };
  // The uplink works if a data plane answers. With a single other site, the two failures cannot be told apart.
  if (withoutAgent.length > 0 || remote.length < 2) {
    const isWatched = (view: PeerView) => view.lastHandshakeAt !== undefined || remote.length < 2;
    return { isCutOff: false, unknown: idsOf(remote.filter((view) => !isDown(view) || !isWatched(view))) };
  }
  return { isCutOff: remote.some(isDown), unknown: idsOf(remote) };
}

export function isHeardOf(view: PeerView): boolean {
  return view.reachability === "connected" || (view.reachedBy > 0 && !isDown(view));
}

/** Returns the peers that count as down, but that this peer last saw before its own recent outage or restart. */
function reconnecting({ remote, isMetered, now }: Evidence): PeerView[] {
  const linked = remote.filter(({ reachability }) => reachability === "connected");
  const backAt = Math.min(...linked.map(({ lastHandshakeAt = 0 }) => lastHandshakeAt));
  return remote.filter((view) => {
    const limitMs = isMetered(view.peerId) ? RECONNECT_MS.metered : RECONNECT_MS.ordinary;
    return isDown(view) && (view.lastSeenAt ?? 0) < backAt && now >= backAt && now - backAt < limitMs;
  });
}
