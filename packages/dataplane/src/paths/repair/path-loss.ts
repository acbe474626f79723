import { backoffMs } from "@arctic/core/internal/base";
import { PATH_LOSS_TIMING } from "../../base/timing/repair.ts";
import type { LinkSample } from "../../plan/contract/loss-repair.ts";
import type { PathModel } from "../activity/path-model.ts";
import { PROBE_BYTES, type ProbeBudget } from "../activity/probe-budget.ts";
import { HeadroomTest, TRAIN_BYTES } from "./headroom-test.ts";
import { type ProbeAnswer, ProbeHistory, type ProbeSpan, sizeOf } from "./probe-history.ts";
import { TunnelLoss } from "./tunnel-loss.ts";

/**
 * Decides whether the packets to one address of a peer are duplicated, and when that path is probed. Pure: the caller sends the
 * probes and supplies the time.
 *
 * - A **suspicion** is a TCP retransmission, or a tunnel packet that the peer has not received.
 * - A **burst** is a dense series of probes that follows a suspicion. **Routine probes** are the sparse probes of other phases.
 * - A probe is **calm** if it did not wait in a queue. A loss between calm probes is **random loss**, which duplicates repair.
 * - An **overload** is loss for lack of capacity, which duplicates make worse. headroom-test.ts detects it.
 * - After an overload, duplicates are allowed only while the users' traffic stays below a **ceiling**, until the ceiling expires.
 *
 *     phase        duplicates   next phase
 *     clean        no           measuring, on a suspicion
 *     measuring    no           lossy, on random loss; unprobed, if no probe is answered; overloaded; otherwise clean
 *     lossy        yes          clean, if the probes find no more random loss; overloaded
 *     unprobed     yes          overloaded, if TCP still retransmits; otherwise clean after a minute
 *     overloaded   no           clean, when the traffic falls below the ceiling or the ceiling expires
 */
type Phase =
  | { readonly name: "clean"; readonly tunnel: TunnelLoss }
  | Measuring
  | Lossy
  | Unprobed
  | { readonly name: "overloaded" };

interface Measuring {
  readonly name: "measuring";
  readonly endsAt: number;
  /** The burst probes slowly until the peer answers. This is the number of its first dense probe. */
  denseFrom: number | undefined;
  probesLeft: number;
  /** The burst's calm probes, its other probes, and its random losses. */
  readonly probes: { calm: number; queued: number; lost: number };
  /** What the links of small flows have sent and retransmitted during the burst. */
  readonly links: { bytes: number; resent: number; hasResentCalmly: boolean };
}

interface Lossy {
  readonly name: "lossy";
  readonly endsAt: number;
  /** The path becomes clean after this many more calm probes without a loss. */
  probesUntilClean: number;
}

/** UDP does not pass, so TCP's retransmissions are the only measure of loss. */
interface Unprobed {
  readonly name: "unprobed";
  readonly endsAt: number;
  /** If duplication helps, the retransmissions stay below this rate. */
  readonly allowedResentPerByte: number;
  excessResent: number;
}

interface Ceiling extends Backoff {
  bytesPerMs: number;
  /** The measured rate lags behind traffic that has just started, so the ceiling follows it until this time. */
  readonly settlesAt: number;
}

export interface Probe {
  readonly number: number;
  /** The length to pad the probe to, or 0. */
  readonly paddedBytes: number;
}

export type LinkMeasure = Omit<LinkSample, "fingerprint" | "address" | "segmentBytes">;

/** The traffic must fall to this share of the ceiling before duplicates resume. */
const CEILING_HYSTERESIS = 0.8;
/** Duplicates at most double the traffic. Below this share of the rate at an overload, both together stay below that rate. */
const CEILING_SHARE = 0.5;
/**
 * A lossy path becomes clean after a loss-free run of probes in which this many losses were expected. The length of the
 * run stays within these bounds.
 */
const CLEAN_AFTER = { losses: 7, fewest: 250, most: 1_500 } as const;
/** The loss rate to assume until the probes have measured it. */
const TYPICAL_LOSS = 0.01;
const MOST_EXCESS_RESENT = 4;

export class PathLoss {
  /** Whether the tunnel's endpoint has this address. */
  carriesTunnel = false;
  /** The traffic with the peer, at all of its addresses. */
  activity: PathModel;
  readonly #history = new ProbeHistory();
  readonly #headroom = new HeadroomTest();
  #phase: Phase = clean();
  #pause: Backoff = NO_BACKOFF;
  #ceiling: Ceiling = { ...NO_BACKOFF, bytesPerMs: 0, settlesAt: 0 };
  #lastProbe = { number: 0, at: 0 };
  /** When a link to this address was last sampled, and last carried a download. */
  readonly #seenAt = { link: Number.NEGATIVE_INFINITY, download: Number.NEGATIVE_INFINITY };

  constructor(activity: PathModel) {
    this.activity = activity;
  }

  get #budget(): ProbeBudget {
    return this.activity.budget;
  }

  get phase(): Phase["name"] {
    return this.#phase.name;
  }

  /** Whether duplicates help, and the peer accepts them. */
  get needsDuplicates(): boolean {
    const helps = this.#phase.name === "lossy" || this.#phase.name === "unprobed";
    return helps && this.#history.latest?.counts.isBackup !== true;
  }

  /** The loss rate and the delays that the probes have measured. */
  get measured(): Pick<ProbeHistory, "loss" | "baseMs" | "standingQueueMs"> {
    return this.#history;
  }

  /** Whether the users' traffic to the peer takes this address. */
  isBusy(now: number): boolean {
    const hasLinks = now - this.#seenAt.link < PATH_LOSS_TIMING.sampleLastsMs;
    return this.#isTunnelBusy(now) || (hasLinks && this.activity.isBusy("links", now));
  }

  noteLink(link: LinkMeasure, now: number): void {
    if (link.isBacklogged && !link.carriesSmallFlows) this.#seenAt.download = now;
    this.#seenAt.link = now;
    this.#history.noteDelay(link.baseMs, now);
    if (link.resent > 0) this.#suspect(now);
    if (!link.carriesSmallFlows) return;
    const phase = this.#phase;
    if (phase.name === "measuring") {
      phase.links.bytes += link.bytes;
      phase.links.resent += link.resent;
      phase.links.hasResentCalmly ||= link.resent > 0 && isCalmLink(link);
    } else if (phase.name === "unprobed") {
      phase.excessResent = Math.max(0, phase.excessResent + link.resent - link.bytes * phase.allowedResentPerByte);
      if (phase.excessResent > MOST_EXCESS_RESENT) this.#backOff(now);
    }
  }

  /**
   * Records the bytes of duplicates that were sent. Call {@link advance} next, so that a due test follows them
   * directly.
   */
  noteDuplicates(bytes: number): void {
    this.#headroom.noteAdded(bytes);
  }

  /** Ends a phase whose time is over. Returns the probes to send now, back to back. */
  advance(now: number): Probe[] {
    this.#expire(now);
    const isTrainDue = now >= this.#trainDueAt(now);
    if (!isTrainDue && now < this.#probeDueAt(now)) return [];
    const first = this.#lastProbe.number + 1;
    const lengths = isTrainDue ? TRAIN_BYTES : [0];
    const probes = lengths.map((paddedBytes, index) => ({ number: first + index, paddedBytes }));
    this.#lastProbe = { number: first + probes.length - 1, at: now };
    if (isTrainDue) this.#headroom.noteTrain(first, now);
    const phase = this.#phase;
    if (phase.name === "measuring") {
      phase.probesLeft -= probes.length;
      this.#headroom.noteAdded(PROBE_BYTES);
    }
    if (phase.name !== "measuring" && !isTrainDue) this.#budget.spendRoutineProbe();
    else this.#budget.borrow(lengths.reduce((sum, bytes) => sum + bytes + PROBE_BYTES, 0));
    return probes;
  }

  /** When the next probe is due. Infinite if none is. Any input can make it earlier. */
  dueAt(now: number): number {
    return Math.min(this.#trainDueAt(now), this.#probeDueAt(now));
  }

  /** Numbers a probe that the caller sends on its own schedule. */
  extraProbe(now: number): Probe {
    this.#lastProbe = { number: this.#lastProbe.number + 1, at: now };
    return { number: this.#lastProbe.number, paddedBytes: 0 };
  }

  /**
   * @param tunnelSent the packets that the tunnel had sent to the peer before the probe. Only the phase `clean` uses it.
   * @returns the probes whose fate the answer reveals, if they are typical of the path.
   */
  receive(answer: ProbeAnswer, tunnelSent: number | undefined, now: number): ProbeSpan | undefined {
    const hasDownload = this.#hasDownload(now);
    this.#headroom.noteAnswer(
      answer.number,
      hasDownload && answer.delayMs - this.#history.baseMs > PATH_LOSS_TIMING.downloadQueueMs,
    );
    const span = this.#history.receive(answer);
    if (span === undefined) return undefined;
    // A train's loss and delay are not typical of the path.
    const typical = this.#headroom.noteSpan(span, this.#history) ? undefined : span;
    if (typical) this.#history.record(typical, answer.delayMs, now);
    const phase = this.#phase;
    if (phase.name === "measuring") phase.denseFrom ??= this.#lastProbe.number + 1;
    if (phase.name === "clean") {
      if (tunnelSent !== undefined && phase.tunnel.compare(tunnelSent - answer.counts.tunnel)) this.#suspect(now);
    } else if (phase.name === "measuring" || phase.name === "lossy") {
      if (this.#headroom.isOverloaded) this.#backOff(now);
      else if (typical && phase.name === "measuring") this.#measure(phase, typical, now);
      else if (typical && phase.name === "lossy") this.#confirm(phase, typical, now);
    }
    return typical;
  }

  #isTunnelBusy(now: number): boolean {
    return this.carriesTunnel && this.activity.isBusy("tunnel", now);
  }

  #hasDownload(now: number): boolean {
    return now - this.#seenAt.download < PATH_LOSS_TIMING.sampleLastsMs;
  }

  #trainDueAt(now: number): number {
    const isTested = this.#phase.name === "lossy" || (this.#phase.name === "measuring" && this.#phase.probesLeft > 0);
    return isTested && this.isBusy(now) ? this.#headroom.dueAt(this.#budget.mayRetest(now)) : Number.POSITIVE_INFINITY;
  }

  #probeDueAt(now: number): number {
    return this.#lastProbe.at + this.#probeIntervalMs(now);
  }

  #probeIntervalMs(now: number): number {
    const phase = this.#phase;
    const never = Number.POSITIVE_INFINITY;
    const isAffordable = this.#budget.hasRoutineProbe;
    switch (phase.name) {
      case "clean":
        // TCP reports its own loss. The tunnel's loss shows only in the answers to probes.
        return isAffordable && this.#isTunnelBusy(now) ? PATH_LOSS_TIMING.probeEveryMs.otherwise : never;
      case "measuring":
        if (phase.probesLeft <= 0) return never;
        return phase.denseFrom === undefined
          ? PATH_LOSS_TIMING.probeEveryMs.unansweredBurst
          : PATH_LOSS_TIMING.probeEveryMs.burst;
      case "lossy":
        return (isAffordable || this.#headroom.needsProbe) && this.isBusy(now)
          ? PATH_LOSS_TIMING.probeEveryMs.lossy
          : never;
      case "unprobed":
        return never;
      case "overloaded":
        return isAffordable && this.isBusy(now) ? PATH_LOSS_TIMING.probeEveryMs.otherwise : never;
    }
  }

  /** Makes the transitions that depend on time and on the traffic's rate. */
  #expire(now: number): void {
    const phase = this.#phase;
    const rate = this.#budget.bytesPerMs(now);
    if (now < this.#ceiling.settlesAt)
      this.#ceiling.bytesPerMs = Math.max(this.#ceiling.bytesPerMs, rate * CEILING_SHARE);
    const ceiling = now < this.#ceiling.until ? this.#ceiling.bytesPerMs : Number.POSITIVE_INFINITY;
    if (rate > ceiling) this.#phase = { name: "overloaded" };
    else if (phase.name === "overloaded") {
      if (rate < ceiling * CEILING_HYSTERESIS) this.#phase = clean();
    } else if (phase.name !== "clean" && now > phase.endsAt) {
      if (phase.name === "measuring") this.#endBurst(phase, now);
      else this.#phase = clean();
    }
  }

  #suspect(now: number): void {
    if (this.#phase.name !== "clean" || now < this.#pause.until) return;
    const probes = this.#budget.burstProbes(now);
    if (probes === 0) return;
    const sinceCeilingMs = now - this.#ceiling.until;
    this.#headroom.restart(sinceCeilingMs >= 0 && sinceCeilingMs < PATH_LOSS_TIMING.ceilingMs.first);
    this.#phase = {
      name: "measuring",
      endsAt: now + probes * PATH_LOSS_TIMING.probeEveryMs.burst + PATH_LOSS_TIMING.lastAnswerMs,
      denseFrom: undefined,
      probesLeft: probes,
      probes: { calm: 0, queued: 0, lost: 0 },
      links: { bytes: 0, resent: 0, hasResentCalmly: false },
    };
  }

  #measure({ denseFrom, probes }: Measuring, span: ProbeSpan, now: number): void {
    // A queue can fill and drain between sparse probes.
    if (denseFrom === undefined || span.first <= denseFrom) return;
    if (this.#history.isQueued(this.#hasDownload(now))) {
      probes.queued += sizeOf(span);
      return;
    }
    probes.calm += sizeOf(span);
    probes.lost += span.lost;
    // A short queue can overflow between two probes, so a single loss proves nothing on a path that has had queues.
    const needed = probes.queued > probes.calm / 10 ? 3 : 1;
    if (probes.lost < needed || !this.#headroom.isClear) return;
    this.#pause = NO_BACKOFF;
    this.#phase = this.#lossy(now);
  }

  #endBurst(burst: Measuring, now: number): void {
    const { bytes, resent, hasResentCalmly } = burst.links;
    if (burst.denseFrom === undefined && hasResentCalmly && !this.#hasDownload(now)) {
      const allowedResentPerByte = resent / Math.max(1, bytes) / 2;
      this.#phase = {
        name: "unprobed",
        endsAt: now + PATH_LOSS_TIMING.lifetimeMs.unprobed,
        allowedResentPerByte,
        excessResent: 0,
      };
      return;
    }
    this.#pause = nextBackoff(this.#pause, PATH_LOSS_TIMING.pauseMs, now);
    this.#phase = clean();
  }

  #confirm(phase: Lossy, span: ProbeSpan, now: number): void {
    if (this.#history.isQueued(this.#hasDownload(now))) return;
    if (span.lost > 0) {
      this.#phase = this.#lossy(now);
      return;
    }
    phase.probesUntilClean -= sizeOf(span);
    if (phase.probesUntilClean > 0) return;
    this.#history.keepLatest(CLEAN_AFTER.fewest / 2);
    this.#phase = clean();
  }

  #lossy(now: number): Lossy {
    const { losses, fewest, most } = CLEAN_AFTER;
    const probesUntilClean = Math.max(fewest, Math.min(most, losses / (this.#history.loss ?? TYPICAL_LOSS)));
    return { name: "lossy", endsAt: now + PATH_LOSS_TIMING.lifetimeMs.lossy, probesUntilClean };
  }

  #backOff(now: number): void {
    this.#ceiling = {
      ...nextBackoff(this.#ceiling, PATH_LOSS_TIMING.ceilingMs, now),
      bytesPerMs: this.#budget.bytesPerMs(now) * CEILING_SHARE,
      settlesAt: now + PATH_LOSS_TIMING.ceilingSettlesMs,
    };
    this.#phase = { name: "overloaded" };
  }
}

const clean = (): Phase => ({ name: "clean", tunnel: new TunnelLoss() });

/** Whether the link's round-trip time shows no queue. */
const isCalmLink = ({ roundTripMs, baseMs }: LinkMeasure): boolean => roundTripMs - baseMs <= 1.5 + baseMs / 20;

interface Backoff {
  readonly durationMs: number;
  readonly until: number;
}

const NO_BACKOFF: Backoff = { durationMs: 0, until: Number.NEGATIVE_INFINITY };

/** Doubles the duration, unless the last backoff ended long ago. */
function nextBackoff(last: Backoff, boundsMs: Readonly<Record<"first" | "longest", number>>, now: number): Backoff {
  const isRepeated = now - last.until < boundsMs.longest;
  const durationMs = isRepeated ? backoffMs(1, last.durationMs, boundsMs.longest) : boundsMs.first;
  return { durationMs, until: now + durationMs };
}
