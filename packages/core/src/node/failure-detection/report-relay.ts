import * as LIMITS from "../../base/limits.ts";
import { TokenBucket } from "../../base/pacing.ts";
import type { PeerId } from "../../identity/id.ts";
import type { LinkId } from "../contract/input.ts";
import type { Link } from "../state/link.ts";
import type { SerializedRecord } from "../state/outbox.ts";
import type { NodeState } from "../state/state.ts";

/** A connectivity record, and the link on which it arrived. This peer's own record has no link. */
interface Report extends SerializedRecord {
  readonly from: LinkId | undefined;
}

interface Leaves {
  isLeaf(peer: PeerId): boolean;
  /** Whether the latest report of `owner` names a link to the peer. */
  reaches(owner: PeerId, peer: PeerId): boolean;
}

/**
 * Forwards the newest connectivity record of each owner, rate-limited by a token bucket. An overloaded network makes
 * all members suspect each other, and their reports must not add to the load. Heartbeats deliver the records that are
 * not forwarded.
 */
export class ReportRelay {
  readonly #state: NodeState;
  readonly #leaves: Leaves;
  readonly #waitingByOwner = new Map<PeerId, Report>();
  readonly #budget = new TokenBucket(LIMITS.reportBurst, 1 / LIMITS.reportEveryMs);

  constructor(state: NodeState, leaves: Leaves) {
    this.#state = state;
    this.#leaves = leaves;
  }

  /** Forwards a record now, or queues it. Each owner has one slot in the queue. */
  add(owner: PeerId, report: Report): void {
    if (this.#waitingByOwner.size < LIMITS.reportsWaiting || this.#waitingByOwner.has(owner))
      this.#waitingByOwner.set(owner, report);
    this.#pass();
  }

  #pass(): void {
    const { timers, now } = this.#state;
    for (const [owner, report] of this.#waitingByOwner) {
      if (!this.#budget.take(1, now.monotonic)) {
        timers.setSooner("report token", Math.ceil(this.#budget.waitMs(1, now.monotonic)), () => this.#pass());
        return;
      }
      this.#waitingByOwner.delete(owner);
      this.#send(owner, report);
    }
  }

  /**
   * Sends a record to some random members, never back over the link on which it arrived. A leaf has too few links to rely on
   * chance, so it gets every record whose owner does not tell it directly.
   */
  #send(owner: PeerId, report: Report): void {
    const { self, links, outbox } = this.#state;
    const others = links.inUse().filter(({ id, peer }) => id !== report.from && this.#state.isMember(peer));
    const isLeaf = ({ peer }: Link): boolean => this.#leaves.isLeaf(peer);
    const isUntold = ({ peer }: Link): boolean =>
      owner !== self && owner !== peer && !this.#leaves.reaches(peer, owner);
    const drawn = this.#state.someOf(
      others.filter((link) => !isLeaf(link)),
      LIMITS.reportLinks,
    );
    for (const { id } of [...drawn, ...others.filter(isLeaf).filter(isUntold)]) outbox.sendRecords(id, [report]);
  }
}
