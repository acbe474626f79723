import { backoffMs } from "@arctic/core/internal/base";
import { CHOICE_TIMING } from "../../base/timing/uplinks.ts";
import type { UplinkSetting, UplinkState } from "../../plan/contract/uplinks.ts";

/**
 * Chooses the best uplink. Switches away from a dead or suddenly lossy uplink at once. Any other switch waits until the
 * better uplink has stayed better for a while. That wait grows each time the uplink is abandoned (flap damping, RFC
 * 2439). Pure: the caller supplies the time.
 */

export interface MeasuredUplink extends UplinkSetting {
  readonly state: UplinkState;
  readonly rttMs: number | undefined;
  /** Fractions of lost probes, from 0 to 1. */
  readonly loss: number | undefined;
  readonly recentLoss: number;
}

/** In ITU-T G.107, 1 % of loss degrades a call about as much as adding 70 ms to a long round trip. */
const MS_PER_LOSS = 7_000;
const HARMLESS_LOSS = 0.005;
const SUDDEN_LOSS = 0.03;
/**
 * An uplink counts as better if its cost is below this fraction of the current uplink's cost, minus these milliseconds.
 */
const MARGIN = { share: 0.8, ms: 5 } as const;
/**
 * An uplink that was abandoned because of loss may look clean by chance. For this long, its earlier loss still counts,
 * up to this rate.
 */
const SUSPICION = { ms: 120_000, loss: 0.025 } as const;

interface Departure {
  readonly at: number;
  readonly patienceMs: number;
  readonly recentLoss: number;
}

export class UplinkChoice {
  #best: string | undefined;
  #betterSinceByName = new Map<string, number>();
  readonly #leftByName = new Map<string, Departure>();

  /**
   * @param uplinks in the configured order.
   * @returns the uplinks that may be used, best first. If all are down, returns only the uplink that was last the best.
   */
  update(uplinks: readonly MeasuredUplink[], now: number): MeasuredUplink[] {
    const present = uplinks.find(({ name }) => name === this.#best);
    const ranked = uplinks.toSorted((a, b) => tierOf(a) - tierOf(b) || costOf(a) - costOf(b));
    const best = present === undefined ? ranked[0] : (this.#successor(present, ranked, now) ?? present);
    if (best === undefined) return [];
    if (present !== undefined && best !== present) this.#leave(present, now);
    this.#best = best.name;
    return [
      best,
      ...uplinks.filter((uplink) => uplink !== best && !isDead(uplink) && (best.isBackup || !uplink.isBackup)),
    ];
  }

  #successor(present: MeasuredUplink, ranked: readonly MeasuredUplink[], now: number): MeasuredUplink | undefined {
    if (isDead(present)) return ranked.find((uplink) => tierOf(uplink) < tierOf(present));
    const better = ranked.filter((uplink) => isBetter(this.#suspected(uplink, now), present));
    this.#betterSinceByName = new Map(better.map(({ name }) => [name, this.#betterSinceByName.get(name) ?? now]));
    return (
      ranked.find((uplink) => escapesLoss(this.#suspected(uplink, now), present)) ??
      better.find(({ name }) => now - (this.#betterSinceByName.get(name) ?? now) >= this.#patienceMs(name, now))
    );
  }

  #suspected(uplink: MeasuredUplink, now: number): MeasuredUplink {
    const left = this.#leftByName.get(uplink.name);
    if (left === undefined || now - left.at > SUSPICION.ms) return uplink;
    return { ...uplink, recentLoss: Math.max(uplink.recentLoss, Math.min(left.recentLoss, SUSPICION.loss)) };
  }

  #patienceMs(name: string, now: number): number {
    const left = this.#leftByName.get(name);
    return left === undefined || now - left.at > CHOICE_TIMING.forgetMs
      ? CHOICE_TIMING.patienceMs.first
      : left.patienceMs;
  }

  #leave({ name, recentLoss }: MeasuredUplink, now: number): void {
    const left = this.#leftByName.get(name);
    const isRepeated = left !== undefined && now - left.at <= CHOICE_TIMING.forgetMs;
    const patienceMs = isRepeated
      ? backoffMs(1, left.patienceMs, CHOICE_TIMING.patienceMs.longest)
      : CHOICE_TIMING.patienceMs.first;
    this.#leftByName.set(name, { at: now, patienceMs, recentLoss });
    this.#betterSinceByName.clear();
  }
}

const isDead = ({ state }: MeasuredUplink): boolean => state === "down" || state === "missing";

/** An uplink in a lower tier is better, regardless of the measurements. */
function tierOf(uplink: MeasuredUplink): number {
  if (isDead(uplink)) return uplink.state === "down" ? 4 : 5;
  return (uplink.isBackup ? 2 : 0) + (uplink.state === "up" ? 0 : 1);
}

/** The cost of an uplink, in milliseconds of round-trip time. */
const costOf = ({ rttMs = 0, loss: measured = 0 }: MeasuredUplink, loss: number = measured): number =>
  rttMs + MS_PER_LOSS * Math.max(0, loss - HARMLESS_LOSS);

/** A candidate's loss counts twice, because the measurements of equal uplinks differ by chance. */
const doubledLoss = ({ loss = 0, recentLoss }: MeasuredUplink): number => 2 * Math.max(loss, recentLoss);

function isBetter(uplink: MeasuredUplink, present: MeasuredUplink): boolean {
  if (tierOf(uplink) !== tierOf(present)) return tierOf(uplink) < tierOf(present);
  return uplink.rttMs !== undefined && costOf(uplink, doubledLoss(uplink)) < MARGIN.share * costOf(present) - MARGIN.ms;
}

function escapesLoss(uplink: MeasuredUplink, present: MeasuredUplink): boolean {
  if (tierOf(uplink) !== tierOf(present) || present.recentLoss < SUDDEN_LOSS + doubledLoss(uplink)) return false;
  return costOf(uplink) < costOf(present, present.recentLoss);
}
