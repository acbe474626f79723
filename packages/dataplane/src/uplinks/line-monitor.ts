import { LineHealth, type Probe, type Round } from "./line-health.ts";

/**
 * Decides which probes to send on which uplink. A few targets that answer measure the lines. All others are tried now and then,
 * to learn which lines reach them. Pure: the caller sends the probes and tells the time.
 */

/** The intervals between the probes on one line, in milliseconds. */
export interface Pace {
  /** While the host carries traffic, and when an answer is overdue. */
  readonly fastMs: number;
  readonly idleMs: number;
  /** On a backup that is not in use. */
  readonly standbyMs: number;
  /** How often each target is tried. */
  readonly exploreMs: number;
}

export const UDP_PACE: Pace = { fastMs: 20, idleMs: 500, standbyMs: 20_000, exploreMs: 10_000 };
export const TCP_PACE: Pace = { fastMs: 200, idleMs: 2_000, standbyMs: 180_000, exploreMs: 300_000 };

export interface MonitoredLine {
  readonly name: string;
  /** Whether it is a backup that is not in use. */
  readonly isStandby: boolean;
}

interface Line {
  readonly health: LineHealth;
  isStandby: boolean;
  probedAt: number;
  /** A token bucket for the probes that a standby line gets beyond its pace. */
  tokens: number;
}

const TARGETS_PER_LINE = 2;
/** How long answers are overdue before a line is down. Without traffic there is no hurry, and the round trips are older. */
const SILENCE_MS = { busy: 100, idle: 1_000 } as const;
/** A standby line is asked when so many answers in a row are overdue on another. A lossy one must not use up its tokens. */
const WAKE_AFTER_OVERDUE = { rich: 3, poor: 10 } as const;
/** A standby line may get a quarter more probes than its pace allows, and may save up this many. */
const EXTRA = { share: 0.25, maxTokens: 2_000 } as const;
/** During an alarm, the interval between probes is this share of its age. */
const BACKOFF = 0.25;

export class LineMonitor {
  /** When to call {@link advance}. */
  dueAt = 0;
  readonly #pace: Pace;
  #lineByName = new Map<string, Line>();
  /** When each target was probed last. */
  #probedAtByTarget = new Map<string, number>();
  /** The targets that measure the lines, and when they were chosen. */
  #chosen: { readonly targets: readonly string[]; readonly at: number } | undefined;
  #exploredAt = Number.NEGATIVE_INFINITY;
  #rounds = 0;

  constructor(pace: Pace) {
    this.#pace = pace;
  }

  /** A line that is left out loses its history. */
  setLines(lines: readonly MonitoredLine[]): void {
    const lineOf = ({ name, isStandby }: MonitoredLine): Line => {
      const fresh = { health: new LineHealth(name), probedAt: Number.NEGATIVE_INFINITY, tokens: EXTRA.maxTokens };
      return { ...(this.#lineByName.get(name) ?? fresh), isStandby };
    };
    this.#lineByName = new Map(lines.map((line) => [line.name, lineOf(line)]));
  }

  setTargets(targets: readonly string[]): void {
    const before = this.#probedAtByTarget;
    if (targets.length === before.size && targets.every((target) => before.has(target))) return;
    this.#probedAtByTarget = new Map(targets.map((one) => [one, before.get(one) ?? Number.NEGATIVE_INFINITY]));
    for (const { health } of this.#lineByName.values()) health.keep(new Set(targets));
    this.#chosen = undefined;
  }

  healthOf(name: string): LineHealth | undefined {
    return this.#lineByName.get(name)?.health;
  }

  /** The mean round trip to the targets that measure the lines. */
  rttMsOf(name: string): number | undefined {
    const all = (this.#chosen?.targets ?? []).flatMap((target) => this.healthOf(name)?.rttMsTo(target) ?? []);
    return all.length === 0 ? undefined : all.reduce((sum, one) => sum + one) / all.length;
  }

  receive(probe: Probe, now: number): void {
    this.healthOf(probe.line)?.receive(probe, now);
  }

  /**
   * Judges the lines, and returns the probes to send now. All answers that arrived before `now` must have been received.
   * @param isBusy whether the host carries traffic.
   */
  advance(now: number, isBusy: boolean): Probe[] {
    const { fastMs, idleMs } = this.#pace;
    const lines = [...this.#lineByName.values()];
    for (const { health } of lines) health.judge(now, isBusy ? SILENCE_MS.busy : SILENCE_MS.idle);
    const inUse = lines.filter(({ isStandby }) => !isStandby);
    const interval = (line: Line): number => this.#intervalMs(line, lines, now, isBusy);
    const isDue = (line: Line): boolean => now - line.probedAt >= interval(line) - fastMs / 2;
    // Each line is judged by the others, so those in use take part in each round.
    const due = lines.some(isDue) ? lines.filter((line) => !line.isStandby || isDue(line)) : [];
    const probes = due.length === 0 ? [] : this.#round(this.#nextTarget(now), due, now);
    for (const line of due) this.#charge(line, now);
    const isHurried = lines.some((line) => interval(line) < idleMs);
    const isUnexplored = [...this.#probedAtByTarget.values()].some((at) => !Number.isFinite(at));
    this.dueAt = now + (isHurried || isUnexplored ? fastMs : idleMs / 4);
    return [...probes, ...this.#round(this.#unexploredTarget(now), inUse, now)];
  }

  #intervalMs(line: Line, lines: readonly Line[], now: number, isBusy: boolean): number {
    const { fastMs, idleMs, standbyMs } = this.#pace;
    if (!line.isStandby && isBusy) return fastMs;
    if (line.isStandby && line.tokens < 1) return standbyMs;
    if (line.health.state === "unknown" && line.isStandby && lines.some(isAnswering)) return idleMs;
    const wakeAfter = line.tokens > EXTRA.maxTokens / 2 ? WAKE_AFTER_OVERDUE.rich : WAKE_AFTER_OVERDUE.poor;
    const alarms = lines.flatMap(({ health: { alarm, state } }) => {
      if (alarm === undefined || state === "down") return [];
      return line.isStandby && alarm !== line.health.alarm && alarm.overdue < wakeAfter ? [] : alarm.since;
    });
    const hurriedMs = Math.max(fastMs, BACKOFF * (now - Math.max(...alarms)));
    return Math.min(line.isStandby ? standbyMs : idleMs, hurriedMs);
  }

  #charge(line: Line, now: number): void {
    const earned = ((now - line.probedAt) / this.#pace.standbyMs) * (1 + EXTRA.share);
    line.tokens = Math.min(EXTRA.maxTokens, line.tokens + earned - (line.isStandby ? 1 : 0));
    line.probedAt = now;
  }

  #round(target: string | undefined, lines: readonly Line[], now: number): Probe[] {
    if (target === undefined) return [];
    this.#probedAtByTarget.set(target, now);
    const round: Round = {};
    return lines.map(({ health }) => health.send(target, round, now));
  }

  /** Takes turns among the targets that answer, or among all if none does. */
  #nextTarget(now: number): string | undefined {
    if (this.#chosen === undefined || now - this.#chosen.at >= 5 * this.#pace.fastMs)
      this.#chosen = { targets: this.#answeringTargets(now), at: now };
    const { targets } = this.#chosen;
    this.#rounds += 1;
    return targets.length === 0 ? this.#oldestTarget()?.[0] : targets[this.#rounds % targets.length];
  }

  /** Some for each line. Those that most lines reach come first, so that the lines are compared on the same ways. */
  #answeringTargets(now: number): string[] {
    const lines = [...this.#lineByName.values()];
    const ranked = [...this.#probedAtByTarget.keys()]
      .map((target) => ({ target, by: lines.filter(({ health }) => health.reaches(target, now)) }))
      // A standby line learns late that a target has died.
      .filter(({ by }) => by.some(({ isStandby, health }) => !isStandby || health.alarm === undefined))
      .sort((a, b) => b.by.length - a.by.length);
    const chosen = lines.flatMap((line) => ranked.filter(({ by }) => by.includes(line)).slice(0, TARGETS_PER_LINE));
    return [...new Set(chosen.map(({ target }) => target))];
  }

  #unexploredTarget(now: number): string | undefined {
    const { fastMs, exploreMs } = this.#pace;
    if (now - this.#exploredAt < 2 * fastMs) return undefined;
    this.#exploredAt = now;
    const [target, probedAt = now] = this.#oldestTarget() ?? [];
    return now - probedAt >= exploreMs ? target : undefined;
  }

  #oldestTarget(): readonly [target: string, probedAt: number] | undefined {
    let oldest: readonly [string, number] | undefined;
    for (const entry of this.#probedAtByTarget) if (oldest === undefined || entry[1] < oldest[1]) oldest = entry;
    return oldest;
  }
}

const isAnswering = ({ health }: Line): boolean => health.state === "up" && health.alarm === undefined;
