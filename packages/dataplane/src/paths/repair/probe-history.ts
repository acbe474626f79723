import { PROBE_HISTORY_TIMING } from "../../base/timing/repair.ts";
import type { ProbeCounts } from "../../pegasus/paths/stun.ts";
import { LossWindow } from "../activity/loss-window.ts";

/** Derives a path's one-way loss and its queueing delay from the answers to numbered probes. Pure. */

export interface ProbeAnswer {
  /** Probes are numbered consecutively, in the order in which they are sent. */
  readonly number: number;
  /** The round-trip time. */
  readonly delayMs: number;
  readonly counts: ProbeCounts;
}

/** The probes after one answered probe, up to and including the next answered probe. */
export interface ProbeSpan {
  readonly first: number;
  readonly last: number;
  /** How many of these probes were lost on the way to the peer. */
  readonly lost: number;
}

export const sizeOf = ({ first, last }: ProbeSpan): number => last - first + 1;

/** A longer run of unanswered probes is an outage, and does not count as loss. */
const LONGEST_SPAN = 30;
const WINDOW_SPANS = 1_000;
/** The loss rate is unknown until the window has this many probes. */
const FEWEST_PROBES = 100;
const RECENT_DELAYS = 5;

export class ProbeHistory {
  #latest: ProbeAnswer | undefined;
  readonly #window = new LossWindow(WINDOW_SPANS);
  readonly #recentDelaysMs: number[] = [];
  #base = { previousMs: Number.POSITIVE_INFINITY, currentMs: Number.POSITIVE_INFINITY, since: 0 };
  /** The longest delay that three consecutive probes have had. The bottleneck's queue is at least this deep. */
  #peakMs = 0;

  /** The answer with the highest number. */
  get latest(): ProbeAnswer | undefined {
    return this.#latest;
  }

  /** The share of the window's probes that were lost. Undefined if there are too few. */
  get loss(): number | undefined {
    return this.#window.rate(FEWEST_PROBES);
  }

  /** An estimate of the loss rate that is also usable with few probes. It errs on the high side. */
  get estimatedLoss(): number {
    return this.#window.estimatedRate;
  }

  /** The round-trip time without a queue. Infinite before the first measurement. */
  get baseMs(): number {
    return Math.min(this.#base.previousMs, this.#base.currentMs);
  }

  /** The queueing delay of the fastest recent probe. */
  get standingQueueMs(): number {
    return this.#recentDelaysMs.length === 0 ? 0 : Math.min(...this.#recentDelaysMs) - this.baseMs;
  }

  /** Whether either of the last two probes found the queue more than half full. */
  isQueued(hasDownload: boolean): boolean {
    const idleJitterMs = Math.min(
      PROBE_HISTORY_TIMING.jitterMs.most,
      Math.max(PROBE_HISTORY_TIMING.jitterMs.least, this.baseMs / 10),
    );
    const jitterMs = hasDownload ? PROBE_HISTORY_TIMING.jitterMs.besideDownload : idleJitterMs;
    const queueMs = Math.max(...this.#recentDelaysMs.slice(-2)) - this.baseMs;
    return queueMs > Math.max(jitterMs, (this.#peakMs - this.baseMs) / 2);
  }

  /** Returns the span that ends with this answer, or undefined if a later answer has overtaken it. */
  receive(answer: ProbeAnswer): ProbeSpan | undefined {
    const before = this.#latest;
    if (before !== undefined && answer.number <= before.number) return undefined;
    this.#latest = answer;
    if (before === undefined || answer.number - before.number > LONGEST_SPAN)
      return { first: answer.number, last: answer.number, lost: 0 };
    return { first: before.number + 1, last: answer.number, lost: lostBetween(before, answer) };
  }

  /** Adds a span, and the delay of its last probe, to the statistics. */
  record(span: ProbeSpan, delayMs: number, now: number): void {
    this.#window.add({ sent: sizeOf(span), lost: span.lost });
    this.noteDelay(delayMs, now);
    this.#recentDelaysMs.push(delayMs);
    if (this.#recentDelaysMs.length > RECENT_DELAYS) this.#recentDelaysMs.shift();
    if (this.#recentDelaysMs.length >= 3)
      this.#peakMs = Math.max(this.#peakMs, Math.min(...this.#recentDelaysMs.slice(-3)));
  }

  /** Removes all but the latest spans from the window. */
  keepLatest(spans: number): void {
    this.#window.keepLatest(spans);
  }

  /** Updates the base delay with a round-trip time from any source. */
  noteDelay(delayMs: number, now: number): void {
    if (now - this.#base.since <= PROBE_HISTORY_TIMING.basePeriodMs) {
      this.#base.currentMs = Math.min(this.#base.currentMs, delayMs);
      return;
    }
    this.#base = { previousMs: this.#base.currentMs, currentMs: delayMs, since: now };
    this.#peakMs = 0;
  }
}

function lostBetween(before: ProbeAnswer, after: ProbeAnswer): number {
  const sent = after.number - before.number;
  const arrived = after.counts.probes - before.counts.probes;
  // Any other difference means that the peer's counter was reset.
  return arrived > 0 && arrived <= sent ? sent - arrived : 0;
}
