import type { LinkSample } from "../../plan/contract/loss-repair.ts";

/**
 * Counts the packets to one peer whose fate is known: the TCP segments of all links, whichever side dialled them, and
 * the probes. The counters only grow, so a reader computes the loss of any period from two readings. Pure.
 */

/** Bounds the later losses that stray D-SACKs can hide. */
const MOST_EXCUSED = 100;
/** If this many probes in a row are unanswered for this long, they were lost to an outage. That is not loss. */
const OUTAGE = { probes: 3, ms: 1_000 } as const;

export class LossCounter {
  #delivered = 0;
  #lost = 0;
  /** Retransmissions that were counted as lost, and then proved needless. They offset the next retransmissions. */
  #excused = 0;
  #answeredAt = 0;

  get totals(): { readonly delivered: number; readonly lost: number } {
    return { delivered: this.#delivered, lost: this.#lost };
  }

  /**
   * Counts a link's segments. A lost acknowledgement also causes a retransmission, but the peer then reports a
   * duplicate (D-SACK, RFC 2883). Such a loss belongs to the other direction.
   */
  noteLink({ delivered = 0, resent, duplicated = 0 }: Pick<LinkSample, "delivered" | "resent" | "duplicated">): void {
    const lost = resent - duplicated - this.#excused;
    this.#excused = Math.min(MOST_EXCUSED, Math.max(0, -lost));
    this.#delivered += delivered;
    this.#lost += Math.max(0, lost);
  }

  /** Counts the probes up to an answer. All but the last of them were unanswered. */
  noteProbes(sent: number, lost: number, now: number): void {
    const isOutage = sent - 1 >= OUTAGE.probes && now - this.#answeredAt >= OUTAGE.ms;
    this.#answeredAt = now;
    if (isOutage) return;
    this.#delivered += sent - lost;
    this.#lost += lost;
  }
}
