import { limited, type Row, row } from "../support/report.ts";
import { meanMbitOf, nameOf } from "./lines.ts";
import type { LineResult, Measured } from "./ways.ts";

/** Judges the figures of one line. A target needs Arctic's way and its rival's. If one of them failed, it is missed. */

const NONE = Number.NaN;
const MORE_DELAY_MS = 10;
const MORE_LOSS_POINTS = 1;
const LEAST_SHARE = 0.2;
/** In round trips. In a deeper queue, every BBR stream gives way to CUBIC. */
const DEEPEST_FAIR_QUEUE = 3;

export function targetsOf(result: LineResult): Row[] {
  const { arctic, bbr, "arctic-20": twenty } = result.byWay;
  return [
    ...downloadTarget(result),
    ...callTargets("a call beside one download", arctic, bbr),
    ...callTargets("a call beside 20 downloads", twenty, bbr),
    ...neighbourTargets(result),
  ].map((one) => ({ ...one, name: `${nameOf(result.line)}: ${one.name}` }));
}

function downloadTarget({ byWay }: LineResult): Row[] {
  const rivals = (["cubic", "bbr", "kcptun"] as const).flatMap((way) =>
    byWay[way] === undefined ? [] : { way, mbit: byWay[way].mbit ?? NONE },
  );
  if (byWay.arctic === undefined || rivals.length === 0) return [];
  const best = Math.max(...rivals.map(({ mbit }) => mbit));
  const name = rivals.find(({ mbit }) => Object.is(mbit, best))?.way ?? "";
  return [row("one download", "Mbit/s", byWay.arctic.mbit ?? NONE, name, best, { atLeast: 0.95 })];
}

function callTargets(name: string, ours: Measured | undefined, bbr: Measured | undefined): Row[] {
  if (ours === undefined || bbr === undefined) return [];
  return [
    limited(`${name}, median`, "ms", ours.call?.medianMs ?? NONE, (bbr.call?.medianMs ?? NONE) + MORE_DELAY_MS),
    limited(`${name}, lost`, "%", ours.call?.lostPercent ?? NONE, (bbr.call?.lostPercent ?? NONE) + MORE_LOSS_POINTS),
  ];
}

function neighbourTargets({ line, byWay }: LineResult): Row[] {
  const { "neighbour-arctic": ours, "neighbour-bbr": bbr } = byWay;
  if (ours === undefined) return [];
  const share = (name: string, mbit = NONE) =>
    row(name, "Mbit/s", mbit, "the line", meanMbitOf(line), { atLeast: LEAST_SHARE });
  const [left, name] = [share("left to a neighbour", ours.neighbourMbit), "beside a neighbour"];
  if (line.queueMs <= DEEPEST_FAIR_QUEUE * line.roundTripMs) return [left, share(name, ours.mbit)];
  if (bbr === undefined) return [left];
  return [left, row(name, "Mbit/s", ours.mbit ?? NONE, "bbr", bbr.mbit ?? NONE, { atLeast: 0.8 })];
}
