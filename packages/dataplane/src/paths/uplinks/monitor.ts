import { TokenBucket } from "@arctic/core/internal/base";
import { MONITOR_TIMING } from "../../base/timing/uplinks.ts";
import { type Probe, type Round, UplinkHealth } from "./health.ts";

/**
 * Decides which probes to send on which uplink. A few responsive targets are used to measure the uplinks. All other
 * targets are probed occasionally, to learn which uplinks reach them. A resting target, which is metered and has no
 * traffic, is used for measuring only if no other target answers, and then at a low rate. Pure: the caller sends the
 * probes and supplies the time.
 */

/** The intervals between the probes on one uplink, in milliseconds. */
export interface Pace {
  /** While the host carries traffic, and when an answer is overdue. */
  readonly fastMs: number;
  readonly idleMs: number;
  /** On a backup uplink that is not in use. */
  readonly standbyMs: number;
  /** How often each target is tried. */
  readonly exploreMs: number;
  /** While only resting targets answer. This time is also added to `exploreMs` for a resting target. */
  readonly restingMs: number;
}

export const UDP_PACE: Pace = { fastMs: 20, idleMs: 500, standbyMs: 20_000, exploreMs: 10_000, restingMs: 90_000 };
export const TCP_PACE: Pace = {
  fastMs: 200,
  idleMs: 2_000,
  standbyMs: 180_000,
  exploreMs: 300_000,
  restingMs: 300_000,
};

export interface MonitoredUplink {
  readonly name: string;
  /** Whether the uplink is a backup that is not in use. */
  readonly isStandby: boolean;
}

interface Uplink {
  readonly health: UplinkHealth;
  isStandby: boolean;
  probedAt: number;
  /** The extra probes that a standby uplink may send beyond its pace. */
  readonly extra: TokenBucket;
}

const TARGETS_PER_UPLINK = 2;
/**
 * A standby uplink is probed when this many consecutive answers are overdue on another uplink. The threshold is higher
 * if few tokens are left, so that a lossy uplink does not use them up.
 */
const WAKE_AFTER_OVERDUE = { rich: 3, poor: 10 } as const;
/** A standby uplink may send a quarter more probes than its pace allows, and may save up this many tokens. */
const EXTRA = { share: 0.25, maxTokens: 2_000 } as const;
/** During an alarm, the interval between probes is this fraction of the alarm's age. */
const BACKOFF = 0.25;

export class UplinkMonitor {
  /** When to call {@link advance}. */
  dueAt = 0;
  readonly #pace: Pace;
  #uplinkByName = new Map<string, Uplink>();
  /** When each target was last probed. */
  #probedAtByTarget = new Map<string, number>();
  /** The targets that are used to measure the uplinks, and when they were chosen. */
  #chosen: { readonly targets: readonly string[]; readonly at: number } | undefined;
  #resting: ReadonlySet<string> = new Set();
  #exploredAt = Number.NEGATIVE_INFINITY;
  #rounds = 0;

  constructor(pace: Pace) {
    this.#pace = pace;
  }

  /** Sets the uplinks to monitor. An omitted uplink loses its history. */
  setUplinks(uplinks: readonly MonitoredUplink[]): void {
    const uplinkOf = ({ name, isStandby }: MonitoredUplink): Uplink => {
      const fresh = {
        health: new UplinkHealth(name),
        probedAt: Number.NEGATIVE_INFINITY,
        extra: new TokenBucket(EXTRA.maxTokens),
      };
      return { ...(this.#uplinkByName.get(name) ?? fresh), isStandby };
    };
    this.#uplinkByName = new Map(uplinks.map((uplink) => [uplink.name, uplinkOf(uplink)]));
  }

  setTargets(targets: readonly string[]): void {
    const before = this.#probedAtByTarget;
    if (targets.length === before.size && targets.every((target) => before.has(target))) return;
    this.#probedAtByTarget = new Map(targets.map((one) => [one, before.get(one) ?? Number.NEGATIVE_INFINITY]));
    for (const { health } of this.#uplinkByName.values()) health.keep(new Set(targets));
    this.#chosen = undefined;
  }

  setResting(targets: ReadonlySet<string>): void {
    this.#resting = targets;
    this.#chosen = undefined;
  }

  healthOf(name: string): UplinkHealth | undefined {
    return this.#uplinkByName.get(name)?.health;
  }

  /** The mean round-trip time to the targets that are used to measure the uplinks. */
  rttMsOf(name: string): number | undefined {
    const all = (this.#chosen?.targets ?? []).flatMap((target) => this.healthOf(name)?.rttMsTo(target) ?? []);
    return all.length === 0 ? undefined : all.reduce((sum, one) => sum + one) / all.length;
  }

  receive(probe: Probe, now: number): void {
    this.healthOf(probe.uplink)?.receive(probe, now);
  }

  /**
   * Judges the uplinks, and returns the probes to send now. All answers that arrived before `now` must have been
   * received.
   * @param isBusy whether the host carries traffic.
   */
  advance(now: number, isBusy: boolean): Probe[] {
    const { fastMs, idleMs } = this.#pace;
    const uplinks = [...this.#uplinkByName.values()];
    const rests = this.#rests(now);
    const isFast = isBusy && !rests;
    for (const { health } of uplinks)
      health.judge(now, isFast ? MONITOR_TIMING.silenceMs.busy : MONITOR_TIMING.silenceMs.idle);
    const inUse = uplinks.filter(({ isStandby }) => !isStandby);
    const interval = (uplink: Uplink): number =>
      this.#intervalMs(uplink, uplinks, now, rests ? "resting" : isFast ? "busy" : "idle");
    const isDue = (uplink: Uplink): boolean => now - uplink.probedAt >= interval(uplink) - fastMs / 2;
    // Each uplink is judged by comparison with the others, so all uplinks in use take part in each round.
    const due = uplinks.some(isDue) ? uplinks.filter((uplink) => !uplink.isStandby || isDue(uplink)) : [];
    const probes = due.length === 0 ? [] : this.#round(this.#nextTarget(now), due, now);
    for (const uplink of due) this.#charge(uplink, now);
    const isHurried = uplinks.some((uplink) => interval(uplink) < idleMs);
    const isUnexplored = [...this.#probedAtByTarget.values()].some((at) => !Number.isFinite(at));
    this.dueAt = now + (isHurried || isUnexplored ? fastMs : idleMs / 4);
    return [...probes, ...this.#round(this.#unexploredTarget(now), inUse, now)];
  }

  #intervalMs(uplink: Uplink, uplinks: readonly Uplink[], now: number, mode: "busy" | "idle" | "resting"): number {
    const { fastMs, restingMs } = this.#pace;
    const idleMs = mode === "resting" ? restingMs : this.#pace.idleMs;
    const standbyMs = Math.max(idleMs, this.#pace.standbyMs);
    if (!uplink.isStandby && mode === "busy") return fastMs;
    if (uplink.isStandby && uplink.extra.tokens < 1) return standbyMs;
    if (uplink.health.state === "unknown" && uplink.isStandby && uplinks.some(isAnswering)) return idleMs;
    const wakeAfter = uplink.extra.tokens > EXTRA.maxTokens / 2 ? WAKE_AFTER_OVERDUE.rich : WAKE_AFTER_OVERDUE.poor;
    const alarms = uplinks.flatMap(({ health: { alarm, state } }) => {
      if (alarm === undefined || state === "down") return [];
      return uplink.isStandby && alarm !== uplink.health.alarm && alarm.overdue < wakeAfter ? [] : alarm.since;
    });
    const hurriedMs = Math.max(fastMs, BACKOFF * (now - Math.max(...alarms)));
    return Math.min(uplink.isStandby ? standbyMs : idleMs, hurriedMs);
  }

  #charge(uplink: Uplink, now: number): void {
    const earned = ((now - uplink.probedAt) / this.#pace.standbyMs) * (1 + EXTRA.share);
    uplink.extra.add(earned - (uplink.isStandby ? 1 : 0));
    uplink.probedAt = now;
  }

  #round(target: string | undefined, uplinks: readonly Uplink[], now: number): Probe[] {
    if (target === undefined) return [];
    this.#probedAtByTarget.set(target, now);
    const round: Round = {};
    return uplinks.map(({ health }) => health.send(target, round, now));
  }

  /** Whether only resting targets are available to measure the uplinks. */
  #rests(now: number): boolean {
    if (this.#resting.size === 0) return false;
    const chosen = this.#chosenTargets(now);
    return (chosen.length > 0 ? chosen : [...this.#probedAtByTarget.keys()]).every((one) => this.#resting.has(one));
  }

  /** Rotates among the targets that answer, or among all targets if none answers. */
  #nextTarget(now: number): string | undefined {
    const targets = this.#chosenTargets(now);
    this.#rounds += 1;
    return targets.length === 0 ? this.#mostOverdueTarget()?.[0] : targets[this.#rounds % targets.length];
  }

  #chosenTargets(now: number): readonly string[] {
    if (this.#chosen === undefined || now - this.#chosen.at >= 5 * this.#pace.fastMs) {
      const all = [...this.#probedAtByTarget.keys()];
      const awake = this.#answeringAmong(
        all.filter((target) => !this.#resting.has(target)),
        now,
      );
      const targets = awake.length > 0 || this.#resting.size === 0 ? awake : this.#answeringAmong(all, now);
      this.#chosen = { targets, at: now };
    }
    return this.#chosen.targets;
  }

  /**
   * Chooses a few responsive targets for each uplink. Prefers the targets that most uplinks reach, so that the uplinks
   * are compared on the same destinations.
   */
  #answeringAmong(targets: readonly string[], now: number): string[] {
    const uplinks = [...this.#uplinkByName.values()];
    const ranked = targets
      .map((target) => ({ target, by: uplinks.filter(({ health }) => health.reaches(target, now)) }))
      // A standby uplink notices late that a target has died, so ignore its view while it has overdue answers.
      .filter(({ by }) => by.some(({ isStandby, health }) => !isStandby || health.alarm === undefined))
      .sort((a, b) => b.by.length - a.by.length);
    const chosen = uplinks.flatMap((uplink) =>
      ranked.filter(({ by }) => by.includes(uplink)).slice(0, TARGETS_PER_UPLINK),
    );
    return [...new Set(chosen.map(({ target }) => target))];
  }

  #unexploredTarget(now: number): string | undefined {
    if (now - this.#exploredAt < 2 * this.#pace.fastMs) return undefined;
    this.#exploredAt = now;
    const [target, dueAt = Number.POSITIVE_INFINITY] = this.#mostOverdueTarget() ?? [];
    return now >= dueAt ? target : undefined;
  }

  /** Returns the target that is due to be probed first. */
  #mostOverdueTarget(): readonly [target: string, dueAt: number] | undefined {
    const { exploreMs, restingMs } = this.#pace;
    let first: readonly [string, number] | undefined;
    for (const [target, probedAt] of this.#probedAtByTarget) {
      const dueAt = probedAt + exploreMs + (this.#resting.has(target) ? restingMs : 0);
      if (first === undefined || dueAt < first[1]) first = [target, dueAt];
    }
    return first;
  }
}

const isAnswering = ({ health }: Uplink): boolean => health.state === "up" && health.alarm === undefined;
