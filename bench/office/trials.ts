import { nameOf, type WanLine } from "../wan/lines.ts";
import { cubicMbitOf, demandOf, fitsHalf, shouldHideLoss, WORK_TITLES, type Work } from "./works.ts";

/** Chooses what a run measures. */

/** `lossless` is Arctic on the same path without packet loss. `release` is the data plane of another checkout. */
export const WAYS = ["cubic", "bbr", "arctic", "lossless", "release"] as const;
export type Way = (typeof WAYS)[number];

export const WAY_TITLES: Readonly<Record<Way, string>> = {
  cubic: "CUBIC",
  bbr: "BBR",
  arctic: "Arctic",
  lossless: "Arctic, no loss",
  release: "release",
};

export const BESIDES = ["none", "download"] as const;
export type Beside = (typeof BESIDES)[number];

/** A row of the tables. */
export interface Situation {
  readonly line: WanLine;
  readonly work: Work;
  readonly beside: Beside;
}

/** A cell of the tables. */
export interface Case extends Situation {
  readonly way: Way;
}

/** The load that runs on one emulated path at a time. */
export interface Trial extends Case {
  /** A call runs concurrently with the workload, and counts as a separate case. */
  readonly hasCall: boolean;
}

export interface Choice {
  readonly lines: readonly WanLine[];
  readonly works: readonly Work[];
  readonly besides: readonly Beside[];
  readonly ways: readonly Way[];
  /** Also measures workloads that need more than half of the link rate. */
  readonly keepsUnfit: boolean;
  /** These contenders run even if no target needs them. */
  readonly keptWays: readonly Way[];
}

/** A call that takes a larger share of the link rate would delay the concurrent workload. */
const MOST_SHARED_CALL = 0.01;
/** Below this share of the link rate, CUBIC's download is far below half of Arctic's, so CUBIC is not a baseline. */
const LEAST_CUBIC_SHARE = 0.15;

export function situationsOf({ lines, works, besides, keepsUnfit }: Choice): Situation[] {
  return lines
    .flatMap((line) => besides.flatMap((beside) => works.map((work) => ({ line, work, beside }))))
    .filter(({ work, line }) => keepsUnfit || fitsHalf(work, line));
}

export function casesOf(choice: Choice): Case[] {
  const isNeeded = ({ line, work, beside, way }: Case): boolean => {
    if (way === "lossless") return beside === "none" && shouldHideLoss(work, line);
    if (choice.keptWays.includes(way)) return true;
    if (way === "cubic" && beside === "download") return cubicMbitOf(line) >= line.downMbit * LEAST_CUBIC_SHARE;
    return way !== "release" || beside === "download";
  };
  return situationsOf(choice)
    .flatMap((situation) => choice.ways.map((way) => ({ ...situation, way })))
    .filter(isNeeded);
}

/**
 * Assigns one trial to each case. During a download, a call shares the trial of `desk`. Without a download the call
 * runs separately, because its packets would reveal the path's loss to Arctic and so help the other workload.
 */
export function trialsOf(cases: readonly Case[]): Trial[] {
  const casesByName = new Map(cases.map((one) => [caseName(one), one]));
  const isShared = (one: Case): boolean =>
    one.beside === "download" &&
    demandOf("call", one.line).share <= MOST_SHARED_CALL &&
    (["desk", "call"] as const).every((work) => casesByName.has(caseName({ ...one, work })));
  return [...casesByName.values()]
    .filter((one) => one.work !== "call" || !isShared(one))
    .map((one) => ({ ...one, hasCall: one.work === "desk" && isShared(one) }));
}

export const worksOf = ({ work, hasCall }: Trial): Work[] => (hasCall ? [work, "call"] : [work]);

export const isPlain = (way: Way): way is "cubic" | "bbr" => way === "cubic" || way === "bbr";

export const situationName = ({ line, work, beside }: Situation): string =>
  `${nameOf(line)}: ${WORK_TITLES[work]}${beside === "none" ? "" : " during a download"}`;

export const caseName = (one: Case): string => `${situationName(one)}, ${WAY_TITLES[one.way]}`;

/**
 * Trials with the same name can use one testbed in turn. A data plane adapts to its path, so it is never reused on a
 * different path.
 */
export const testbedName = ({ line, way }: Pick<Case, "line" | "way">): string =>
  isPlain(way) ? "plain" : `${nameOf(line)}, ${way}`;
