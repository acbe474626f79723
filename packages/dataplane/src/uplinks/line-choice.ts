import type { UplinkSetting, UplinkState } from "../contract/uplinks.ts";

/**
 * Chooses the best uplink. It leaves a dead or suddenly lossy line at once. Any other change waits until the better line has stayed
 * better for a while, and longer each time that line was left (flap damping, RFC 2439). Pure: the caller tells the time.
 */

export interface MeasuredLine extends UplinkSetting {
  readonly state: UplinkState;
  readonly rttMs: number | undefined;
  /** Shares of lost probes, from 0 to 1. */
  readonly loss: number | undefined;
  readonly recentLoss: number;
}

/** In ITU-T G.107, a call suffers about as much from 1 % of loss as from 70 ms more of a long round trip. */
const MS_PER_LOSS = 7_000;
const HARMLESS_LOSS = 0.005;
const SUDDEN_LOSS = 0.03;
/** A better line costs at most this share of the present one, less these milliseconds. */
const MARGIN = { share: 0.8, ms: 5 } as const;
const PATIENCE_MS = { first: 5_000, longest: 160_000 } as const;
const FORGET_MS = 600_000;
/** A line that was left for its loss may only have been lucky since. For this long it counts with up to this loss. */
const SUSPICION = { ms: 120_000, loss: 0.025 } as const;

interface Departure {
  readonly at: number;
  readonly patienceMs: number;
  readonly recentLoss: number;
}

export class LineChoice {
  #best: string | undefined;
  #betterSinceByName = new Map<string, number>();
  readonly #leftByName = new Map<string, Departure>();

  /**
   * @param lines in the order of the setting.
   * @returns the lines that may be used, the best one first. If all are down, it is the last best one alone.
   */
  update(lines: readonly MeasuredLine[], now: number): MeasuredLine[] {
    const present = lines.find(({ name }) => name === this.#best);
    const ranked = lines.toSorted((a, b) => tierOf(a) - tierOf(b) || costOf(a) - costOf(b));
    const best = present === undefined ? ranked[0] : (this.#successor(present, ranked, now) ?? present);
    if (best === undefined) return [];
    if (present !== undefined && best !== present) this.#leave(present, now);
    this.#best = best.name;
    return [best, ...lines.filter((line) => line !== best && !isDead(line) && (best.isBackup || !line.isBackup))];
  }

  #successor(present: MeasuredLine, ranked: readonly MeasuredLine[], now: number): MeasuredLine | undefined {
    if (isDead(present)) return ranked.find((line) => tierOf(line) < tierOf(present));
    const better = ranked.filter((line) => isBetter(this.#suspected(line, now), present));
    this.#betterSinceByName = new Map(better.map(({ name }) => [name, this.#betterSinceByName.get(name) ?? now]));
    return (
      ranked.find((line) => escapesLoss(this.#suspected(line, now), present)) ??
      better.find(({ name }) => now - (this.#betterSinceByName.get(name) ?? now) >= this.#patienceMs(name, now))
    );
  }

  #suspected(line: MeasuredLine, now: number): MeasuredLine {
    const left = this.#leftByName.get(line.name);
    if (left === undefined || now - left.at > SUSPICION.ms) return line;
    return { ...line, recentLoss: Math.max(line.recentLoss, Math.min(left.recentLoss, SUSPICION.loss)) };
  }

  #patienceMs(name: string, now: number): number {
    const left = this.#leftByName.get(name);
    return left === undefined || now - left.at > FORGET_MS ? PATIENCE_MS.first : left.patienceMs;
  }

  #leave({ name, recentLoss }: MeasuredLine, now: number): void {
    const left = this.#leftByName.get(name);
    const isRepeated = left !== undefined && now - left.at <= FORGET_MS;
    const patienceMs = isRepeated ? Math.min(2 * left.patienceMs, PATIENCE_MS.longest) : PATIENCE_MS.first;
    this.#leftByName.set(name, { at: now, patienceMs, recentLoss });
    this.#betterSinceByName.clear();
  }
}

const isDead = ({ state }: MeasuredLine): boolean => state === "down" || state === "missing";

/** A line of a lower tier is better, whatever was measured. */
function tierOf(line: MeasuredLine): number {
  if (isDead(line)) return line.state === "down" ? 4 : 5;
  return (line.isBackup ? 2 : 0) + (line.state === "up" ? 0 : 1);
}

/** In milliseconds of round trip. */
const costOf = ({ rttMs = 0, loss: measured = 0 }: MeasuredLine, loss: number = measured): number =>
  rttMs + MS_PER_LOSS * Math.max(0, loss - HARMLESS_LOSS);

/** A candidate's loss counts twice, because chance alone makes the figures of equal lines differ. */
const doubledLoss = ({ loss = 0, recentLoss }: MeasuredLine): number => 2 * Math.max(loss, recentLoss);

function isBetter(line: MeasuredLine, present: MeasuredLine): boolean {
  if (tierOf(line) !== tierOf(present)) return tierOf(line) < tierOf(present);
  return line.rttMs !== undefined && costOf(line, doubledLoss(line)) < MARGIN.share * costOf(present) - MARGIN.ms;
}

function escapesLoss(line: MeasuredLine, present: MeasuredLine): boolean {
  if (tierOf(line) !== tierOf(present) || present.recentLoss < SUDDEN_LOSS + doubledLoss(line)) return false;
  return costOf(line) < costOf(present, present.recentLoss);
}
