/**
 * Computes the recent loss on the path to one peer from cumulative counters. `status`, the problem `line_lossy` and the
 * metrics all show this figure. Pure: the caller passes the time.
 */

/** The packets to a peer whose fate is known. Both counters are cumulative, but may be reset. */
export interface PacketCounts {
  readonly delivered: number;
  readonly lost: number;
}

export interface PathLoss {
  /** From 0 to 1. */
  readonly share: number;
  /** Present if the loss deserves a warning: the highest of `LOSSY_PERCENTS` that it has exceeded. */
  readonly overPercent: number | undefined;
}

interface Reading extends PacketCounts {
  readonly atMs: number;
}

/** The window is shorter than the minute after which the webhook announces a problem, so a short loss is not posted. */
const WINDOW_MS = 30_000;
/** With fewer packets in the window, the loss is unknown. */
const FEWEST_PACKETS = 50;
/** Limits a reading's weight. Otherwise the full rate of a clean second would outweigh the slow seconds of loss. */
const MOST_WEIGHT = 100;
/** A short outage or an overflowing queue loses many packets at once. A lossy path loses packets again and again. */
const FEWEST_LOSSY_READINGS = 4;
/** TCP slows down above the lowest threshold. The warning names a threshold, so that its gossiped text seldom changes. */
const LOSSY_PERCENTS = [20, 10, 5, 2];
/** The warning keeps its threshold until the loss falls below this share of it. */
const HYSTERESIS = 0.7;

export class RecentLoss {
  #previous: Reading | undefined;
  /** The increases of the counters, oldest first. */
  #window: readonly Reading[] = [];
  #overPercent: number | undefined;
  /** Whether packets were lost, and none has been delivered since. */
  #isStalled = false;

  /** Takes the current counters. Call it about once a second. */
  update(counts: PacketCounts, nowMs: number): void {
    const previous = this.#previous;
    this.#previous = { ...counts, atMs: nowMs };
    if (previous === undefined || nowMs - previous.atMs > WINDOW_MS) return;
    const delivered = counts.delivered - previous.delivered;
    const lost = counts.lost - previous.lost;
    // If nothing was delivered, the path is idle or has an outage. The first reading after an outage includes its
    // retransmissions. If a counter has fallen, it was reset.
    const isEvidence = delivered > 0 && lost >= 0 && !this.#isStalled;
    this.#isStalled = delivered === 0 && (this.#isStalled || lost > 0);
    this.#window = [...this.#readingsAt(nowMs), ...(isEvidence ? [{ delivered, lost, atMs: nowMs }] : [])];
    this.#overPercent = this.at(nowMs)?.overPercent;
  }

  /** Returns undefined if too few packets were sent recently. */
  at(nowMs: number): PathLoss | undefined {
    const all = this.#readingsAt(nowMs);
    const isRepeated = all.filter(({ lost }) => lost > 0).length >= FEWEST_LOSSY_READINGS;
    const readings = isRepeated ? all : all.filter((reading) => !isEndOfOutage(reading));
    let packets = 0;
    let lostPackets = 0;
    for (const { delivered, lost } of readings) {
      const weight = Math.min(MOST_WEIGHT, delivered + lost);
      packets += weight;
      lostPackets += (weight * lost) / (delivered + lost);
    }
    if (packets < FEWEST_PACKETS) return undefined;
    const share = lostPackets / packets;
    const isExceeded = (percent: number) => 100 * share > (percent === this.#overPercent ? HYSTERESIS : 1) * percent;
    return { share, overPercent: isRepeated ? LOSSY_PERCENTS.find(isExceeded) : undefined };
  }

  #readingsAt(nowMs: number): Reading[] {
    return this.#window.filter(({ atMs }) => nowMs - atMs < WINDOW_MS);
  }
}

/** The packets that an outage has cost become known all at once, with the first answer after it. */
function isEndOfOutage({ delivered, lost }: PacketCounts): boolean {
  return lost > 1 && lost >= delivered;
}
