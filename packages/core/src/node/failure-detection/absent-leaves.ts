import * as LIMITS from "../../base/limits.ts";
import type { PeerId } from "../../identity/id.ts";
import type { NodeState } from "../state/state.ts";
import type { ReachabilityReports } from "./reachability-reports.ts";

/** Reports the leaves that do not dial this peer again. No dial could check them, so nothing else would report them. */
export class AbsentLeaves {
  readonly #state: NodeState;
  readonly #reports: ReachabilityReports;

  constructor(state: NodeState, reports: ReachabilityReports) {
    this.#state = state;
    this.#reports = reports;
  }

  unlinked(peer: PeerId): void {
    if (this.#reports.isLeaf(peer))
      this.#state.timers.set(`leaf ${peer}`, LIMITS.leafReturnsMs, () => this.#reportIfAbsent(peer));
  }

  /**
   * Call it when a leaf has reported. After a restart, this peer does not know which other members are leaves, so it waits
   * for all that have dialled it and that it has never dialled.
   */
  leafHeard(): void {
    this.#state.timers.setSooner("absent leaves", LIMITS.allLeavesReturnMs, () => {
      for (const { peer, lastHandshakeAt, provenAddresses } of this.#state.book.values())
        if (lastHandshakeAt !== undefined && provenAddresses.length === 0) this.#reportIfAbsent(peer);
    });
  }

  #reportIfAbsent(peer: PeerId): void {
    const { links, book, now } = this.#state;
    if (links.to(peer) !== undefined || !this.#state.isMember(peer) || this.#reports.isReachedByLink(peer)) return;
    this.#reports.lost(peer, book.get(peer)?.lastSeenAt ?? now.wall);
  }
}
