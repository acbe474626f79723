import type { ProbeCounts } from "../pegasus/paths/stun.ts";

/**
 * Measures the loss on the way to one address, and tells random loss from that of a full queue. Pure: the caller sends the probes
 * and tells the time.
 *
 * A clean path gets hardly any probes. A retransmission of TCP, or a packet that the tunnel's far end has not counted, starts a
 * burst of them. A probe counts as lost at random if those before and after it did not wait in a queue.
 */

const PROBE_MS = { suspected: 10, lossy: 20, tunnel: 500, idle: 30_000 } as const;
const PROBES_PER_ROUND_TRIP = 10;
const SUSPICION_MS = 5_000;
/** After a burst that found only a queue, the next one waits this long, and twice as long each time. */
const PAUSE_MS = { first: 5_000, longest: 60_000 } as const;
/** A path is busy for this long after its last packet. */
const BUSY_MS = 3_000;
/** A delay up to this one is no queue. Without a download of its own, a path may jitter by a tenth of its round trip. */
const NOISE_MS = { least: 1.5, idle: 3, most: 10 } as const;
/** A longer gap is an outage. */
const LONGEST_GAP = 30;
/** A path is clean again after the probes that should have had this many losses, within these bounds. */
const CLEAN_AFTER = { losses: 7, fewest: 250, most: 1_500 } as const;
/** Without a loss that is proven random, copies stop after this time. */
const PROOF_LASTS_MS = { probed: 120_000, unanswered: 30_000 } as const;
/** If fewer packets are missing by more than this, one end has begun to count anew. */
const MOST_OVERTAKEN = 50;
const WINDOW = 1_000;
const BASE_LASTS_MS = 600_000;

interface Answer {
  readonly number: number;
  readonly delayMs: number;
  readonly counts: ProbeCounts | undefined;
}

export class PathLoss {
  #busyAt = Number.NEGATIVE_INFINITY;
  #downloadAt = Number.NEGATIVE_INFINITY;
  #tunnelAt = Number.NEGATIVE_INFINITY;
  #probedAt = Number.NEGATIVE_INFINITY;
  #numbered = 0;
  /** The latest last, at most {@link WINDOW}. */
  #answers: (Answer & { readonly sent: number; readonly lost: number; readonly at: number })[] = [];
  #bases = { earlier: Number.POSITIVE_INFINITY, present: Number.POSITIVE_INFINITY, since: 0 };
  /** The longest delay that three answers in a row have had. The line's queue holds at least this. */
  #ceilingMs = 0;
  #burst: { readonly at: number; calm: number; queued: number; lost: number } | undefined;
  #pause = { until: 0, nextMs: PAUSE_MS.first as number };
  /** Present while the path is lossy. It is clean after `calmToGo` more probes without a loss. */
  #proof: { until: number; calmToGo: number } | undefined;
  /** The tunnel's packets that the far end has not counted: at the last answer, and the most that were certain. */
  #missing: { last: number; certain: number } | undefined;
  #hasResentCalmly = false;

  /** Whether the path loses packets at random, and its far end takes copies. */
  get needsCopies(): boolean {
    return this.#proof !== undefined && this.#answers.at(-1)?.counts?.isBackup !== true;
  }

  /** The share of the latest probes that did not arrive. Undefined if there are too few. */
  get loss(): number | undefined {
    const [sent, lost] = [sumOf(this.#answers, (one) => one.sent), sumOf(this.#answers, (one) => one.lost)];
    return sent < 100 ? undefined : lost / sent;
  }

  /** The round trip without any queue. */
  get baseMs(): number {
    return Math.min(this.#bases.earlier, this.#bases.present);
  }

  /** How long even the fastest of the latest probes has waited in a queue. */
  get standingQueueMs(): number {
    return Math.min(...this.#answers.slice(-10).map(({ delayMs }) => delayMs)) - this.baseMs || 0;
  }

  isBusy(now: number): boolean {
    return now - this.#busyAt < BUSY_MS;
  }

  /** The tunnel has sent packets. */
  noteTunnel(now: number): void {
    this.#busyAt = this.#tunnelAt = now;
    // A peer of 0.3 does not count them.
    if (this.#answers.length > 0 && this.#answers.at(-1)?.counts === undefined) this.#suspect(now);
  }

  /** A link has had more to send than the path took. */
  noteDownload(now: number): void {
    this.#downloadAt = now;
  }

  /** A link has sent segments. */
  noteLink(
    link: { readonly resent: number; readonly roundTripMs: number; readonly baseMs: number },
    now: number,
  ): void {
    this.#busyAt = now;
    this.#noteDelay(link.baseMs, now);
    if (link.resent === 0) return;
    this.#suspect(now);
    this.#hasResentCalmly ||= link.roundTripMs - link.baseMs <= NOISE_MS.least + link.baseMs / 20;
  }

  /** Returns the number of a probe to send now, if one is due. */
  advance(now: number): number | undefined {
    if (this.#proof !== undefined && now > this.#proof.until) this.#proof = undefined;
    if (this.#burst !== undefined && now - this.#burst.at > SUSPICION_MS) this.#endBurst(now);
    if (now < this.dueAt(now)) return undefined;
    this.#probedAt = now;
    this.#numbered += 1;
    return this.#numbered;
  }

  dueAt(now: number): number {
    const isAnswering = this.#answers.length > 0;
    if (this.#proof !== undefined && this.isBusy(now) && isAnswering) return this.#probedAt + this.#lossyMs;
    if (this.#burst !== undefined) return this.#probedAt + (isAnswering ? PROBE_MS.suspected : PROBE_MS.tunnel);
    return this.#probedAt + (now - this.#tunnelAt < BUSY_MS ? PROBE_MS.tunnel : PROBE_MS.idle);
  }

  /** @param tunnelSent the packets that the tunnel had sent to this peer before the probe. */
  receive(answer: Answer, tunnelSent: number | undefined, now: number): void {
    const before = this.#answers.at(-1);
    if (before !== undefined && answer.number <= before.number) return;
    this.#noteDelay(answer.delayMs, now);
    if (tunnelSent !== undefined && answer.counts !== undefined)
      this.#countTunnel(tunnelSent - answer.counts.tunnel, now);
    const gap = answer.number - (before?.number ?? answer.number - 1);
    const [sent, lost] = gap > LONGEST_GAP ? [1, 0] : [gap, lostBetween(before, answer, gap)];
    this.#answers.push({ ...answer, sent, lost, at: now });
    if (this.#answers.length > WINDOW) this.#answers.shift();
    const latest = this.#answers.slice(-3).map(({ delayMs }) => delayMs);
    if (latest.length === 3) this.#ceilingMs = Math.max(this.#ceilingMs, Math.min(...latest));
    const queueMs = Math.max(...latest.slice(-2)) - this.baseMs;
    // A queue may fill and drain between slow probes.
    if (now - (before?.at ?? 0) > (gap + 1) * this.#lossyMs) return;
    const jitterMs = Math.min(NOISE_MS.most, Math.max(NOISE_MS.idle, this.baseMs / 10));
    const noiseMs = now - this.#downloadAt < BUSY_MS ? NOISE_MS.least : jitterMs;
    this.#judge(sent, lost, queueMs <= Math.max(noiseMs, (this.#ceilingMs - this.baseMs) / 2), now);
  }

  /** A long path's queue changes slowly, and such a line is often thin. */
  get #lossyMs(): number {
    return Math.max(PROBE_MS.lossy, this.baseMs / PROBES_PER_ROUND_TRIP);
  }

  #judge(sent: number, lost: number, isCalm: boolean, now: number): void {
    const burst = this.#burst;
    if (burst !== undefined) burst[isCalm ? "calm" : "queued"] += sent;
    if (!isCalm) return;
    if (burst !== undefined) burst.lost += lost;
    // A short queue may overflow between two probes. So one loss proves nothing on a path that has had queues.
    const isProven = burst !== undefined && burst.lost >= (burst.queued > burst.calm / 10 ? 3 : 1);
    if (lost > 0 && (isProven || this.#proof !== undefined)) {
      const rate = sumOf(this.#answers, (one) => one.lost) / sumOf(this.#answers, (one) => one.sent);
      const calmToGo = Math.max(CLEAN_AFTER.fewest, Math.min(CLEAN_AFTER.most, CLEAN_AFTER.losses / rate));
      this.#proof = { until: now + PROOF_LASTS_MS.probed, calmToGo };
      this.#burst = undefined;
    } else if (this.#proof !== undefined) {
      this.#proof.calmToGo -= sent;
      if (this.#proof.calmToGo > 0) return;
      this.#proof = undefined;
      this.#answers = this.#answers.slice(-CLEAN_AFTER.fewest / 2);
    }
  }

  #suspect(now: number): void {
    if (this.#proof !== undefined || this.#burst !== undefined || now < this.#pause.until) return;
    this.#burst = { at: now, calm: 0, queued: 0, lost: 0 };
    this.#hasResentCalmly = false;
  }

  #endBurst(now: number): void {
    const { calm = 0, queued = 0, lost = 0 } = this.#burst ?? {};
    this.#burst = undefined;
    // UDP does not pass, so TCP's retransmissions are all that tells of loss. The copies then hide them.
    if (calm + queued === 0 && this.#hasResentCalmly)
      this.#proof = { until: now + PROOF_LASTS_MS.unanswered, calmToGo: CLEAN_AFTER.most };
    const isFruitless = lost === 0 && (queued > calm / 10 || this.#answers.at(-1)?.counts === undefined);
    const pauseMs = isFruitless ? this.#pause.nextMs : 0;
    this.#pause = { until: now + pauseMs, nextMs: Math.min(PAUSE_MS.longest, Math.max(PAUSE_MS.first, 2 * pauseMs)) };
  }

  /** A probe may overtake the tunnel's packets. So only those that two answers in a row lack are lost. */
  #countTunnel(missing: number, now: number): void {
    const { last = missing, certain = missing } = this.#missing ?? {};
    const lacking = Math.min(last, missing);
    if (lacking > certain) this.#suspect(now);
    const hasRestarted = lacking < certain - MOST_OVERTAKEN;
    this.#missing = { last: missing, certain: hasRestarted ? lacking : Math.max(certain, lacking) };
  }

  #noteDelay(delayMs: number, now: number): void {
    const { present, since } = this.#bases;
    if (now - since > BASE_LASTS_MS) {
      this.#bases = { earlier: present, present: delayMs, since: now };
      this.#ceilingMs = 0;
    } else this.#bases.present = Math.min(present, delayMs);
  }
}

/** The probes that were lost on their way out. A peer of 0.3 does not count them, so half of the missing answers stand for them. */
function lostBetween(before: Answer | undefined, after: Answer, gap: number): number {
  if (before?.counts === undefined || after.counts === undefined) return (gap - 1) / 2;
  const arrived = after.counts.probes - before.counts.probes;
  return arrived > 0 && arrived <= gap ? gap - arrived : 0;
}

const sumOf = <T>(items: readonly T[], numberOf: (item: T) => number): number =>
  items.reduce((sum, item) => sum + numberOf(item), 0);
