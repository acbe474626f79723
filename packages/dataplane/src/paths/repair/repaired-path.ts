import { TRANSFER_REPLAY_TIMING } from "../../base/timing/repair.ts";
import type { PathModel } from "../activity/path-model.ts";
import { DuplicateBudget } from "./duplicate-budget.ts";
import { type LinkMeasure, PathLoss } from "./path-loss.ts";
import { SparseProbes } from "./sparse-probes.ts";

/** The state of loss repair for one address of a peer: its traffic, its loss, and its duplicates. Pure. */

/** A duplicate follows within a tenth of the round trip. TCP waits a quarter of a round trip for a missing segment (RFC 8985). */
const DELAY = { shareOfRoundTrip: 0.1, longestMs: 10 } as const;

/**
 * A replay stops at a standing queue of this share of the round trip. A transfer builds a shorter queue by itself, and a
 * replay that stops halfway leaves TCP slow to retransmit.
 */
const REPLAY_QUEUE_SHARE = 0.25;

export class RepairedPath {
  readonly loss: PathLoss;
  /** Replaces the probes of `loss` on a metered path. */
  sparseProbes: SparseProbes;
  readonly #budget = new DuplicateBudget();
  #segmentBytes = 1_200;
  #sinceSurvey: { readonly at: number; downloadBytes: number; duplicateBytes: number };
  #duplicateBitsPerSecond = 0;
  #replayedAt = Number.NEGATIVE_INFINITY;

  /** @param activity the traffic with the peer, at all of its addresses. */
  constructor(activity: PathModel, now: number) {
    this.loss = new PathLoss(activity);
    this.sparseProbes = new SparseProbes(activity);
    this.#sinceSurvey = { at: now, downloadBytes: 0, duplicateBytes: 0 };
  }

  /** Continues with another peer that has the same address. */
  follow(activity: PathModel): void {
    this.loss.activity = activity;
    this.sparseProbes = new SparseProbes(activity);
  }

  /** The TCP payload of a full-size packet. */
  get segmentBytes(): number {
    return this.#segmentBytes;
  }

  /** The longest time by which a duplicate may follow its original. */
  get delayMs(): number {
    return Math.min(DELAY.longestMs, this.loss.measured.baseMs * DELAY.shareOfRoundTrip);
  }

  /** The rate of the duplicates between the last two surveys. */
  get duplicateBitsPerSecond(): number {
    return this.#duplicateBitsPerSecond;
  }

  /** Whether the next probe should be compared with the number of packets that the tunnel has sent. */
  get watchesTunnel(): boolean {
    return this.loss.carriesTunnel && this.loss.phase === "clean";
  }

  noteLink(sample: LinkMeasure & { readonly segmentBytes: number }, now: number): void {
    this.loss.noteLink(sample, now);
    if (sample.carriesSmallFlows) this.#segmentBytes = sample.segmentBytes;
    else if (sample.isBacklogged) this.#sinceSurvey.downloadBytes += sample.bytes;
  }

  /**
   * Updates the rates. Call it twice a second.
   * @param carriesTunnel whether the tunnel's endpoint has this address.
   */
  survey(carriesTunnel: boolean, now: number): void {
    this.loss.carriesTunnel = carriesTunnel;
    const { at, downloadBytes, duplicateBytes } = this.#sinceSurvey;
    const elapsedMs = Math.max(1, now - at);
    const { standingQueueMs } = this.loss.measured;
    this.#budget.adapt({ downloadBytesPerMs: downloadBytes / elapsedMs, standingQueueMs });
    this.#duplicateBitsPerSecond = Math.round((duplicateBytes * 8_000) / elapsedMs);
    this.#sinceSurvey = { at: now, downloadBytes: 0, duplicateBytes: 0 };
  }

  /** Accounts for a small sent packet of this size. Returns whether to duplicate the packet. */
  admit(bytes: number, now: number): boolean {
    return this.loss.needsDuplicates && this.#budget.admit(bytes, now);
  }

  /** Returns whether to send a packet of a short transfer again. */
  admitReplay(now: number): boolean {
    const { standingQueueMs, baseMs } = this.loss.measured;
    if (!this.loss.needsDuplicates || standingQueueMs >= REPLAY_QUEUE_SHARE * baseMs) return false;
    this.#replayedAt = now;
    return true;
  }

  /** Whether a replay may have hidden the losses of the bulk links. */
  hasJustReplayed(now: number): boolean {
    return now - this.#replayedAt < TRANSFER_REPLAY_TIMING.masksLossMs;
  }

  /** Records the bytes of duplicates that were sent. */
  noteDuplicates(bytes: number): void {
    this.#sinceSurvey.duplicateBytes += bytes;
    this.loss.noteDuplicates(bytes);
  }
}
