/**
 * Checks the path to a peer at once, instead of waiting for its next keepalive or its next dial. On a metered path those
 * are minutes apart. A check covers the links, the tunnel and the agents' connection. It also asks the peer to check its
 * side, because only a peer behind NAT can open new connections.
 */
import { PATH_CHECKS_TIMING } from "../../base/timing/activity.ts";

export interface PathCheckers {
  /** Probes the links to the peer, and dials those that are missing. */
  checkLinks(peerId: string): void;
  /** Probes the tunnel with a probe that asks the peer for a check of its own. */
  askPeer(peerId: string): void;
}

interface Checked {
  readonly count: number;
  readonly at: number;
  readonly askedAt: number;
}

export class PathChecks {
  readonly #checkers: PathCheckers;
  readonly #checkedByPeer = new Map<string, Checked>();

  constructor(checkers: PathCheckers) {
    this.#checkers = checkers;
  }

  /** The number of checks of each path. The agent pings a metered peer when its number changes. */
  get counts(): { readonly peer_id: string; readonly checks: number }[] {
    return [...this.#checkedByPeer].map(([peerId, { count }]) => ({ peer_id: peerId, checks: count }));
  }

  /** @param cause `peer_asks` is not passed back to the peer, so that two hosts do not ask each other for ever. */
  check(peerId: string, cause: "own_doubt" | "peer_asks", now: number): void {
    const never = Number.NEGATIVE_INFINITY;
    let checked = this.#checkedByPeer.get(peerId) ?? { count: 0, at: never, askedAt: never };
    if (now - checked.at >= PATH_CHECKS_TIMING.checkEveryMs) {
      checked = { ...checked, count: checked.count + 1, at: now };
      this.#checkers.checkLinks(peerId);
    }
    if (cause === "own_doubt" && now - checked.askedAt >= PATH_CHECKS_TIMING.checkEveryMs) {
      checked = { ...checked, askedAt: now };
      this.#checkers.askPeer(peerId);
    }
    this.#checkedByPeer.set(peerId, checked);
  }

  /** Forgets the peers that have left the plan. */
  keepOnly(isPlanned: (peerId: string) => boolean): void {
    for (const peerId of this.#checkedByPeer.keys()) if (!isPlanned(peerId)) this.#checkedByPeer.delete(peerId);
  }
}
