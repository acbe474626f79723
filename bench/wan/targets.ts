import { limited, type Row, row } from "../support/report.ts";
import { hasDeepQueue, meanMbitOf, nameOf } from "./lines.ts";
import type { LineResult, Measured } from "./ways.ts";

/**
 * Checks the figures of one path against the targets. A target needs a trial of Arctic and a trial of its baseline,
 * and is missed if either trial failed.
 */

const NONE = Number.NaN;
const BASELINE_TITLES = { cubic: "CUBIC", bbr: "tuned BBR", kcptun: "kcptun" } as const;
const MORE_DELAY_MS = 10;
const MORE_LOSS_POINTS = 1;
/** A share of the best baseline's rate. */
const LEAST_RATE = { usual: 0.95, ifCallGains: 0.85, limit: 0.8 } as const;
const LEAST_SHARE = 0.2;

export function targetsOf(result: LineResult): Row[] {
  const { arctic, bbr, "arctic-20": twenty } = result.byWay;
  return [
    ...downloadTargets(result),
    ...callTargets("a call during one download", arctic, bbr),
    ...callTargets("a call during 20 downloads", twenty, bbr),
    ...neighbourTargets(result),
  ].map((one) => ({ ...one, name: `${nameOf(result.line)}: ${one.name}` }));
}

function downloadTargets({ byWay, callsMbit }: LineResult): Row[] {
  const { arctic, "arctic-alone": alone, bbr } = byWay;
  const rivals = (["cubic", "bbr", "kcptun"] as const).flatMap((way) =>
    byWay[way] === undefined ? [] : { title: BASELINE_TITLES[way], mbit: byWay[way].mbit ?? NONE },
  );
  if (rivals.length === 0) return [];
  const bestMbit = Math.max(...rivals.map(({ mbit }) => mbit));
  const best = rivals.find(({ mbit }) => Object.is(mbit, bestMbit))?.title ?? "";
  const rows: Row[] = [];
  if (alone !== undefined) {
    // The baselines always run with calls. Without the calls, they could gain at most the calls' bandwidth.
    const target = { atLeast: LEAST_RATE.usual, limit: LEAST_RATE.limit };
    rows.push(
      row("one download", "Mbit/s", alone.mbit ?? NONE, `${best} plus the calls`, bestMbit + callsMbit, target),
    );
  }
  if (arctic !== undefined) {
    const callGains = (arctic.call?.medianMs ?? NONE) < (bbr?.call?.medianMs ?? NONE);
    const target = { atLeast: callGains ? LEAST_RATE.ifCallGains : LEAST_RATE.usual, limit: LEAST_RATE.limit };
    rows.push(row("one download during a call", "Mbit/s", arctic.mbit ?? NONE, best, bestMbit, target));
  }
  return rows;
}

function callTargets(name: string, ours: Measured | undefined, bbr: Measured | undefined): Row[] {
  if (ours === undefined || bbr === undefined) return [];
  return [
    limited(`${name}, median`, "ms", ours.call?.medianMs ?? NONE, (bbr.call?.medianMs ?? NONE) + MORE_DELAY_MS),
    limited(
      `${name}, packet loss`,
      "%",
      ours.call?.lostPercent ?? NONE,
      (bbr.call?.lostPercent ?? NONE) + MORE_LOSS_POINTS,
    ),
  ];
}

function neighbourTargets({ line, byWay }: LineResult): Row[] {
  const { "neighbour-arctic": ours, "neighbour-bbr": bbr } = byWay;
  if (ours === undefined) return [];
  const share = (name: string, mbit = NONE) =>
    row(name, "Mbit/s", mbit, "link rate", meanMbitOf(line), { atLeast: LEAST_SHARE, limit: "none" });
  const left = share("the competing download's rate", ours.neighbourMbit);
  const name = "one download with a competing download";
  if (!hasDeepQueue(line)) return [left, share(name, ours.mbit)];
  if (bbr === undefined) return [left];
  return [left, row(name, "Mbit/s", ours.mbit ?? NONE, "stock BBR", bbr.mbit ?? NONE, { atLeast: 0.8 })];
}
