/** Chooses the peers to dial again after their regular dials have failed. */

import * as LIMITS from "../../base/limits.ts";
import { backoffMs } from "../../base/pacing.ts";
import type { PeerId } from "../../identity/id.ts";
import type { NodeState } from "../state/state.ts";

/** Dials a peer, unless the last attempt began less than `pauseMs` ago. */
type Redial = (peer: PeerId, pauseMs: number) => void;

export class PartitionHealing {
  readonly #state: NodeState;
  readonly #redial: Redial;
  readonly #isBeyondReach: (peer: PeerId) => boolean;
  #probes = 0;

  /** @param isBeyondReach whether a member is up, but has never answered this peer. */
  constructor(state: NodeState, redial: Redial, isBeyondReach: (peer: PeerId) => boolean) {
    this.#state = state;
    this.#isBeyondReach = isBeyondReach;
    this.#redial = redial;
    this.probeSoon();
    this.redialWhileAlone();
  }

  /**
   * Keeps dialling a few members while this peer has no link at all. Its own uplink may be down, and then no other
   * member can report its return.
   */
  redialWhileAlone(): void {
    const { self, links, book, timers } = this.#state;
    timers.set("alone", this.#pauseMsFor(self) * (1 + this.#state.random() / 4), () => {
      const met = [...book.values()].filter(
        ({ peer, lastHandshakeAt }) => lastHandshakeAt !== undefined && this.#state.isMember(peer),
      );
      if (links.all().length > 0 || met.length === 0 || !this.#state.isMember(self)) return;
      // Prefer members that this peer has dialled before, because the others may be behind NAT.
      const proven = met.filter(({ provenAddresses }) => provenAddresses.length > 0);
      for (const { peer } of [...this.#state.someOf(proven, 2), ...this.#state.someOf(met, 1)])
        this.#redial(peer, this.#pauseMsFor(peer));
      this.redialWhileAlone();
    });
  }

  /** Resets the backoff of the probes, because one more peer is gone. */
  probeSoon(): void {
    this.#probes = 0;
    this.#state.timers.setSooner("probe", LIMITS.probeFirstMs * (0.5 + this.#state.random()), () => this.#probe());
  }

  #pauseMsFor(peer: PeerId): number {
    return this.#state.isMetered(peer) ? LIMITS.meteredRedialMs : LIMITS.aloneRedialMs;
  }

  /**
   * Dials one random peer that no member reaches, with exponential backoff. After a partition, some pair of peers
   * eventually connects, and their reports reconnect the others.
   */
  #probe(): void {
    const { authority, links, self, timers } = this.#state;
    const gone = [...authority.admitted()].filter(
      (peer) => peer !== self && links.to(peer) === undefined && (this.#isGone(peer) || this.#isUninformed(peer)),
    );
    const [one] = this.#state.someOf(gone, 1);
    if (one === undefined) return;
    this.#redial(one, 0);
    this.#probes += 1;
    const pauseMs = backoffMs(this.#probes, LIMITS.probeFirstMs, LIMITS.unreachableRetryMs);
    timers.set("probe", pauseMs * (0.5 + this.#state.random()), () => this.#probe());
  }

  #isGone(peer: PeerId): boolean {
    const { book, deadPeers } = this.#state;
    const hasFailed = deadPeers.has(peer) || book.get(peer)?.reachability === "unreachable";
    return hasFailed && this.#state.isMember(peer) && !this.#isBeyondReach(peer);
  }

  /**
   * True if a peer was revoked and has not connected since. Normally it learns of its revocation when it dials a
   * member. But if the two sides of a partition revoked each other, neither side would dial.
   */
  #isUninformed(peer: PeerId): boolean {
    const ending = this.#state.authority.endingOf(peer);
    if (ending === undefined || ending.at < this.#state.now.wall - LIMITS.retentionMs) return false;
    return (this.#state.book.get(peer)?.lastHandshakeAt ?? 0) < ending.at;
  }
}
