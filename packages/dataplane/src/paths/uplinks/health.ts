/**
 * Judges one uplink by its probes. Silence alone proves nothing, because the peer may be dead or either host may be
 * busy. An uplink is down only if peers answered the probes that were sent on another uplink at the same moment. Pure:
 * the caller supplies the time.
 */

import { HEALTH_TIMING } from "../../base/timing/uplinks.ts";
import { type LossSample, LossWindow } from "../activity/loss-window.ts";

/** The probes that went to one target at the same moment, one on each uplink. */
export interface Round {
  /** When the round's first answer arrived. */
  answeredAt?: number;
}

export interface Probe {
  readonly uplink: string;
  readonly target: string;
  readonly round: Round;
  readonly sentAt: number;
  readonly timeoutMs: number;
  /** Whether the target was answering on this uplink when the probe was sent. */
  readonly isExpected: boolean;
  isAnswered: boolean;
}

/** The path from one uplink to one target. */
interface Path {
  /** Smoothed as in RFC 6298. Undefined before the first answer. */
  rtt: { readonly meanMs: number; readonly deviationMs: number } | undefined;
  /** The probes that were sent after the last answered probe. */
  unanswered: Probe[];
}

/**
 * An uplink is down if `overdue` consecutive probes are overdue, and `witnessed` of their rounds were answered on
 * another uplink.
 */
const DOWN_AFTER = { overdue: 6, witnessed: 2 } as const;
const UP_AFTER_ANSWERS = 3;
/** A longer run of unanswered probes is an outage, and does not count as loss. */
const MAX_LOST_IN_A_ROW = 4;
const MAX_UNANSWERED = 128;
const LOSS_PROBES = 500;
/**
 * Recent loss counts only if it is spread over `lossyBlocks` blocks of probes. A single queue overflow affects one or
 * two blocks.
 */
const RECENT = { blocks: 13, probesPerBlock: 10, lossyBlocks: 5 } as const;

export class UplinkHealth {
  state: "unknown" | "up" | "down" = "unknown";
  /** When the uplink last went down. */
  downAt = Number.NEGATIVE_INFINITY;
  answeredAt = Number.NEGATIVE_INFINITY;
  /** Since when answers have been overdue, and how many. Undefined while the uplink's probes are answered. */
  alarm: { readonly since: number; readonly overdue: number } | undefined;
  readonly #name: string;
  readonly #pathByTarget = new Map<string, Path>();
  /** The probes to all targets that were sent after the last answered probe. */
  #unanswered: Probe[] = [];
  /** The number of probes whose outcome is known. */
  #settled = 0;
  readonly #window = new LossWindow<LossSample & { readonly probe: Probe; readonly number: number }>(LOSS_PROBES);
  #answersInARow = 0;

  constructor(name: string) {
    this.#name = name;
  }

  /** The fraction of the latest probes that were lost. Undefined before the first answer. */
  get loss(): number | undefined {
    return this.#window.rate();
  }

  /** The loss rate over the latest quarter of the probes that `loss` covers. Zero if the losses came in one burst. */
  get recentLoss(): number {
    const { blocks, probesPerBlock, lossyBlocks } = RECENT;
    const recent = this.#window.samples.slice(-blocks * probesPerBlock).filter(({ lost }) => lost > 0);
    const lossy = new Set(recent.map(({ number }) => Math.floor(number / probesPerBlock)));
    return lossy.size < lossyBlocks ? 0 : recent.length / (blocks * probesPerBlock);
  }

  /** Undefined if the target has never answered on this uplink. */
  rttMsTo(target: string): number | undefined {
    return this.#pathByTarget.get(target)?.rtt?.meanMs;
  }

  /** Whether the target answers on this uplink. */
  reaches(target: string, now: number): boolean {
    const path = this.#pathByTarget.get(target);
    const last = path?.unanswered[MAX_LOST_IN_A_ROW];
    return path?.rtt !== undefined && (last === undefined || !isOverdue(last, now));
  }

  /** Whether the target answers on another uplink, but not on this uplink. */
  misses(target: string, now: number): boolean {
    const unanswered = this.#pathByTarget.get(target)?.unanswered ?? [];
    return !this.reaches(target, now) && witnessedAmong(unanswered, now) >= DOWN_AFTER.witnessed;
  }

  /** Records a probe. The caller sends it. */
  send(target: string, round: Round, now: number): Probe {
    const path = this.#pathByTarget.get(target) ?? { rtt: undefined, unanswered: [] };
    this.#pathByTarget.set(target, path);
    const { rtt } = path;
    const timeoutMs =
      rtt === undefined
        ? HEALTH_TIMING.firstTimeoutMs
        : rtt.meanMs + Math.max(HEALTH_TIMING.minSlackMs, 4 * rtt.deviationMs);
    const isExpected = this.reaches(target, now);
    const probe = { uplink: this.#name, target, round, sentAt: now, timeoutMs, isExpected, isAnswered: false };
    for (const list of [path.unanswered, this.#unanswered]) if (list.push(probe) > MAX_UNANSWERED) list.shift();
    return probe;
  }

  /** Records the answer to a probe, even if the answer is late. */
  receive(probe: Probe, now: number): void {
    const path = this.#pathByTarget.get(probe.target);
    if (path === undefined || probe.isAnswered) return;
    probe.isAnswered = true;
    probe.round.answeredAt ??= now;
    if (!path.unanswered.includes(probe)) this.#window.excuse((sample) => sample.probe === probe);
    const skipped = path.unanswered.splice(0, path.unanswered.indexOf(probe) + 1).slice(0, -1);
    const lost = path.rtt === undefined || skipped.length > MAX_LOST_IN_A_ROW ? [] : skipped;
    for (const one of [...lost, probe]) {
      this.#settled += 1;
      this.#window.add({ probe: one, number: this.#settled, sent: 1, lost: one === probe ? 0 : 1 });
    }
    path.rtt = smoothed(path.rtt, now - probe.sentAt);
    this.#unanswered = this.#unanswered.filter(({ sentAt }) => sentAt > probe.sentAt);
    this.#answersInARow = skipped.length === 0 ? this.#answersInARow + 1 : 1;
    this.answeredAt = now;
    this.alarm = undefined;
    if (this.state === "unknown" || this.#answersInARow >= UP_AFTER_ANSWERS) this.state = "up";
  }

  /**
   * Updates the state. All answers that arrived before `now` must have been received.
   * @param silenceMs how long answers must have been overdue before the uplink counts as down.
   */
  judge(now: number, silenceMs: number): void {
    const overdue = this.#unanswered.filter((one) => (one.isExpected ? isOverdue(one, now) : isWitnessed(one, now)));
    if (overdue.length === 0) return;
    this.alarm = { since: this.alarm?.since ?? now, overdue: overdue.length };
    const silentMs = now - this.alarm.since;
    if (this.state === "down" || silentMs < silenceMs) return;
    if (overdue.length >= DOWN_AFTER.overdue && witnessedAmong(overdue, now) >= DOWN_AFTER.witnessed) {
      this.state = "down";
      this.downAt = now;
      this.#answersInARow = 0;
    } else if (silentMs >= HEALTH_TIMING.unknownAfterMs) this.state = "unknown";
  }

  /** Forgets all targets except these. */
  keep(targets: ReadonlySet<string>): void {
    for (const target of this.#pathByTarget.keys()) if (!targets.has(target)) this.#pathByTarget.delete(target);
    this.#unanswered = this.#unanswered.filter(({ target }) => targets.has(target));
    if (targets.size === 0) this.state = "unknown";
  }
}

const isOverdue = ({ sentAt, timeoutMs }: Probe, now: number): boolean => now >= sentAt + timeoutMs;

/**
 * Whether the target answered the same round on another uplink, so long ago that this probe's answer should also have
 * arrived.
 */
const isWitnessed = ({ round, timeoutMs }: Probe, now: number): boolean =>
  round.answeredAt !== undefined && now >= round.answeredAt + timeoutMs;

const witnessedAmong = (probes: readonly Probe[], now: number): number =>
  probes.filter((probe) => isWitnessed(probe, now)).length;

function smoothed(before: Path["rtt"], sampleMs: number): Path["rtt"] {
  if (before === undefined) return { meanMs: sampleMs, deviationMs: sampleMs / 8 };
  const errorMs = sampleMs - before.meanMs;
  return {
    meanMs: before.meanMs + errorMs / 8,
    deviationMs: before.deviationMs + (Math.abs(errorMs) - before.deviationMs) / 4,
  };
}
