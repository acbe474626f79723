import { type Row, row } from "../support/report.ts";
import type { Estimate, Figures, Results } from "./results.ts";
import { type Case, type Situation, situationName, WAY_TITLES, type Way } from "./trials.ts";
import { fitsHalf, hasFades, hasRandomLoss, shouldHideLoss } from "./works.ts";

/**
 * Checks Arctic's figures against the targets. A target needs a trial of Arctic and a trial of a baseline, and is
 * missed if either trial failed.
 */

export interface Verdict {
  readonly situation: Situation;
  /** The target's name within its situation. */
  readonly what: string;
  readonly row: Row;
  /** The two cases that the verdict compares. */
  readonly cases: readonly Case[];
  /** The distance between the figure and its limit, in standard errors. */
  readonly distance: number;
}

/** Arctic's figure may reach `factor` times that of the best baseline, plus `plus`. */
interface Target {
  readonly what: string;
  readonly figure: keyof typeof UNITS;
  readonly rivals: readonly Way[];
  readonly factor: number;
  readonly plus?: number;
}

export const NO_SLOWER = { factor: 1.05, plus: 3 };
const UNITS = { meanMs: "ms", p90Ms: "ms", lostPercent: "%", downloadMbit: "Mbit/s" } as const;
const PLAIN = ["cubic", "bbr"] as const;
/** A verdict may be due to chance if the figure is within this many standard errors of its limit. */
const NEAR = 2;

export function verdictsOf(situation: Situation, results: Results): Verdict[] {
  const ours = results.of({ ...situation, way: "arctic" });
  if (ours === undefined || !fitsHalf(situation.work, situation.line)) return [];
  return targetsOf(situation, results).flatMap((target) => judge(target, situation, ours, results) ?? []);
}

/** The verdicts that more samples could change, the closest first. */
export function nearTheirTarget(verdicts: readonly Verdict[]): Verdict[] {
  return verdicts.filter(({ distance }) => distance < NEAR).sort((a, b) => a.distance - b.distance);
}

/** During a download, plain routing is not a valid baseline if its download gets less than half of Arctic's rate. */
export function isOutrun(one: Case, results: Results): boolean {
  const mbitOf = (way: Way) => results.of({ ...one, way })?.downloadMbit.value ?? Number.NaN;
  return mbitOf(one.way) < mbitOf("arctic") / 2;
}

function targetsOf(situation: Situation, results: Results): Target[] {
  const { line, work, beside } = situation;
  const rivals = PLAIN.filter((way) => !isOutrun({ ...situation, way }, results));
  const targets: Target[] = [{ what: "mean", figure: "meanMs", rivals, ...NO_SLOWER }];
  if (!hasFades(line)) targets.push({ what: "p90", figure: "p90Ms", rivals, ...NO_SLOWER });
  if (beside === "none" && shouldHideLoss(work, line))
    targets.push({ what: "delay from loss", figure: "meanMs", rivals: ["lossless"], factor: 1.2 });
  if (work === "call" && hasRandomLoss(line))
    targets.push({ what: "lost", figure: "lostPercent", rivals: PLAIN, factor: 0.2 });
  if (beside === "download")
    targets.push({ what: "download", figure: "downloadMbit", rivals: ["release"], factor: 0.9 });
  return targets;
}

function judge(target: Target, situation: Situation, figures: Figures, results: Results): Verdict | undefined {
  const { what, figure, factor, plus = 0 } = target;
  const rivals = target.rivals.flatMap((way): (Estimate & { way: Way })[] => {
    const theirs = results.of({ ...situation, way });
    return theirs === undefined ? [] : [{ way, ...theirs[figure] }];
  });
  const least = Math.min(...rivals.map(({ value }) => value));
  const rival = rivals.find(({ value }) => Object.is(value, least));
  if (rival === undefined) return undefined;
  const ours = figures[figure];
  const limit = rival.value * factor + plus;
  const isRate = figure === "downloadMbit";
  const name = `${situationName(situation)}, ${what}`;
  return {
    situation,
    what,
    row: {
      ...row(name, UNITS[figure], ours.value, WAY_TITLES[rival.way], rival.value, { atMost: factor, limit: "none" }),
      target: `${isRate ? ">=" : "<="} ${factor}${plus === 0 ? "" : ` + ${plus} ms`}`,
      ok: isRate ? ours.value >= limit : ours.value <= limit,
    },
    cases: (["arctic", rival.way] as const).map((way) => ({ ...situation, way })),
    distance: Math.abs(ours.value - limit) / Math.hypot(ours.error, rival.error * factor),
  };
}
