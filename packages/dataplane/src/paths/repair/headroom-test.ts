import { HEADROOM_TEST_TIMING } from "../../base/timing/repair.ts";
import type { ProbeHistory, ProbeSpan } from "./probe-history.ts";

/**
 * Tests whether a path has room for more packets. A policer (RFC 2697) drops the excess without any delay, and it lets small
 * packets pass while it drops large ones. So neither the delay nor the loss of small probes reveals an overloaded policer. Pure.
 *
 * A **train** is two full-size probes and a small probe, sent back to back. The first probe only takes up room, as the start of a
 * video frame would. A train **fails** if either of the other two is lost. At an exhausted policer or a full queue, most trains
 * fail: a large probe does not fit, or it takes the last room. With random loss, few trains fail. A cumulative sum of
 * log-likelihood ratios (Page's CUSUM), the **evidence**, decides between these two causes.
 */

/** The lengths to which a train's probes are padded. The large probes fit into the smallest MTU of IPv6. */
export const TRAIN_BYTES: readonly number[] = [1_200, 1_200, 0];

/** A train is due whenever repair has added this many bytes to the path, but at most once per interval. */
const TRAIN_EVERY = { bytes: 20_000, ms: 250 } as const;
/** A failed train is followed by this many more at once, so that the verdict takes few round trips. */
const RETESTS = 3;
/** The share of trains that fail on an overloaded path, and the bounds of the share that is attributed to random loss. */
const FAILED_SHARE = { overloaded: 0.7, leastRandom: 0.04, mostRandom: 0.3 } as const;
/** At 1 % random loss, four consecutive failed trains prove an overload. At 10 %, eleven do. */
const OVERLOAD_EVIDENCE = { first: 11, repeated: 8 } as const;
/** Two of a train's probes can make it fail, and the estimate of their loss rate may be too low. */
const FAILED_PER_LOSS = 2.5;
/** Bounds the memory while the peer does not answer. */
const MOST_PENDING = 32;

interface Train {
  /** The numbers of the train's first and last probe. */
  readonly first: number;
  readonly last: number;
  /** How many of the last two probes were answered. */
  answers: number;
  /** Whether a probe was lost on the forward path. Otherwise a missing answer was lost on the return path. */
  hasLoss: boolean;
  isExcused: boolean;
}

export class HeadroomTest {
  #pending: Train[] = [];
  #evidence = 0;
  /** The loss rate before the evidence began to grow, if it was known. An overload must not raise its own baseline. */
  #randomLoss = 0;
  #threshold: number = OVERLOAD_EVIDENCE.first;
  #retests = 0;
  #addedBytes = 0;
  #sentAt = Number.NEGATIVE_INFINITY;

  get isOverloaded(): boolean {
    return this.#evidence >= this.#threshold;
  }

  /** Whether all trains have been judged, and they give no reason to suspect an overload. */
  get isClear(): boolean {
    return this.#evidence === 0 && this.#pending.length === 0;
  }

  /** Whether the verdict on a suspected overload waits for the answer to a later probe. */
  get needsProbe(): boolean {
    return this.#evidence > 0 && this.#pending.length > 0;
  }

  /**
   * When the next train is due. Infinite if none is needed.
   * @param mayRetest if false, only the added bytes make a train due.
   */
  dueAt(mayRetest: boolean): number {
    if (mayRetest && this.#retests > 0) return this.#sentAt + HEADROOM_TEST_TIMING.retestEveryMs;
    return this.#addedBytes >= TRAIN_EVERY.bytes ? this.#sentAt + TRAIN_EVERY.ms : Number.POSITIVE_INFINITY;
  }

  /**
   * Discards all evidence, and makes a train due.
   * @param wasOverloaded whether the path was overloaded recently. Less evidence is then enough.
   */
  restart(wasOverloaded: boolean): void {
    this.#threshold = wasOverloaded ? OVERLOAD_EVIDENCE.repeated : OVERLOAD_EVIDENCE.first;
    this.#pending = [];
    this.#evidence = 0;
    this.#retests = 1;
  }

  /** Records the bytes of duplicates or probes that were sent. */
  noteAdded(bytes: number): void {
    this.#addedBytes += bytes;
  }

  /** @param first the number of the train's first probe. */
  noteTrain(first: number, now: number): void {
    const train = { first, last: first + TRAIN_BYTES.length - 1, answers: 0, hasLoss: false, isExcused: false };
    this.#pending = [...this.#pending.slice(1 - MOST_PENDING), train];
    this.#retests = Math.max(0, this.#retests - 1);
    this.#addedBytes = 0;
    this.#sentAt = now;
  }

  /**
   * Records the answer to any probe, even a late answer.
   * @param isExcused whether the probe's train must not count, because a loss has another known cause.
   */
  noteAnswer(number: number, isExcused: boolean): void {
    const train = this.#pending.find(({ first, last }) => first < number && number <= last);
    if (train === undefined) return;
    train.answers += 1;
    train.isExcused ||= isExcused;
  }

  /**
   * Judges the trains that were sent before the span's last probe.
   * @param history the loss of the path's other probes.
   * @returns whether the span contains a probe of a train.
   */
  noteSpan(span: ProbeSpan, history: Pick<ProbeHistory, "loss" | "estimatedLoss">): boolean {
    const touched = this.#pending.filter(({ first, last }) => first <= span.last && last >= span.first);
    for (const train of touched) train.hasLoss ||= span.lost > 0;
    const complete = this.#pending.filter(({ last }) => last < span.last);
    this.#pending = this.#pending.slice(complete.length);
    if (this.#evidence === 0 || history.loss === undefined) this.#randomLoss = history.estimatedLoss;
    // An outage takes several trains in a row, and counts once.
    const judged = complete.filter(({ answers }, index) => answers > 0 || index === complete.length - 1);
    for (const { answers, hasLoss, isExcused } of judged) this.#judge(answers < 2 && hasLoss && !isExcused);
    return touched.length > 0;
  }

  #judge(hasFailed: boolean): void {
    const { overloaded, leastRandom, mostRandom } = FAILED_SHARE;
    const random = Math.min(mostRandom, Math.max(leastRandom, FAILED_PER_LOSS * this.#randomLoss));
    const likelihoodRatio = hasFailed ? overloaded / random : (1 - overloaded) / (1 - random);
    this.#evidence = Math.max(0, this.#evidence + Math.log(likelihoodRatio));
    const wanted = hasFailed ? RETESTS : Number(this.#evidence > 0);
    this.#retests = Math.max(this.#retests, wanted - this.#pending.length);
  }
}
