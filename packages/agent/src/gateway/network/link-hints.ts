/**
 * Derives hints for core from the data plane's links, so that agents reconnect as fast as traffic does. Pure: the caller
 * passes the time.
 */

import type { Input, PeerId } from "@arctic/core";

/** The links between this host and one peer. */
export interface PeerLinks {
  /** The number of open data links that use no relay. */
  readonly direct: number;
  /** The segments that the open data links have sent. The sum falls if a link is replaced. */
  readonly segmentsSent: number;
  readonly isAgentLinked: boolean;
  /** True if no member reaches the peer's agent, so that nobody will report its return. */
  readonly isDown: boolean;
  readonly isMetered: boolean;
}

export type LinkHint = Extract<Input, { type: "probe" | "path_works" }>;

interface Watched extends PeerLinks {
  /** The last request for a dial, and the pause after it. Undefined while the agents are linked. */
  readonly dial: { readonly atMs: number; readonly pauseMs: number } | undefined;
}

const FIRST_PAUSE_MS = 1_000;
const LONGEST_PAUSE_MS = 3_600_000;
/** The longest pause while the peer's data plane answers on an unmetered path, but no member reaches its agent. */
const AGENT_DOWN_PAUSE_MS = 4_000;

export class LinkHints {
  #watchedByPeer = new Map<PeerId, Watched>();

  /** Takes the current links, and returns the inputs for core. Forgets the peers that are not in the map. */
  advance(linksByPeer: ReadonlyMap<PeerId, PeerLinks>, nowMs: number): LinkHint[] {
    const hints: LinkHint[] = [];
    const known = this.#watchedByPeer;
    this.#watchedByPeer = new Map();
    for (const [peer, links] of linksByPeer) {
      const before = known.get(peer);
      const hasChanged = before !== undefined && hasLostOrRegainedLink(before, links);
      // The event that broke a data link, such as a new address, may have left the agents' link half-open.
      if (links.isAgentLinked && hasChanged) hints.push({ type: "probe", peer });
      const needsDial = !links.isAgentLinked && links.direct > 0;
      const last = hasChanged ? undefined : before?.dial;
      const dial = needsDial ? nextDial(last, links, nowMs) : undefined;
      if (needsDial && dial !== last) hints.push({ type: "path_works", peer });
      this.#watchedByPeer.set(peer, { ...links, dial });
    }
    return hints;
  }
}

function hasLostOrRegainedLink(before: PeerLinks, now: PeerLinks): boolean {
  const isRegained = before.direct === 0 && now.direct > 0;
  return isRegained || now.direct < before.direct || now.segmentsSent < before.segmentsSent;
}

/** Returns `last` until its pause has passed. The pause doubles with each request. */
function nextDial(last: Watched["dial"], { isDown, isMetered }: PeerLinks, nowMs: number): Watched["dial"] {
  if (last === undefined) return { atMs: nowMs, pauseMs: FIRST_PAUSE_MS };
  const pauseMs = Math.min(last.pauseMs, isDown && !isMetered ? AGENT_DOWN_PAUSE_MS : LONGEST_PAUSE_MS);
  return nowMs < last.atMs + pauseMs ? last : { atMs: nowMs, pauseMs: 2 * pauseMs };
}
