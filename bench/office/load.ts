import { cpus } from "node:os";
import { isPlain, type Trial, worksOf } from "./trials.ts";
import { cubicMbitOf, demandOf, SEGMENT_BYTES } from "./works.ts";

/** Estimates the CPU load of trials before they run, and measures it while they run. */

/**
 * The CPUs needed for 1,000 packets and for 1,000 responses per second, fitted to a virtual machine with two cores.
 * Waking a process is the largest cost, so the load grows more slowly than the rate.
 */
const PACKETS = { processors: 0.18, growth: 0.5 };
const ANSWERS = { processors: 0.5, growth: 0.75 };
/** A call also wakes WireGuard on both gateways. */
const TUNNEL_PROCESSORS = 0.05;
const PLAIN_SHARE = 0.65;
/** On a lossy path, both gateways also send probes, and a duplicate of each response. */
const REPAIR = { processors: 0.08, perThousandAnswers: 0.8 };

/** Estimates the load of concurrent trials, in CPUs. */
export function loadOf(trials: readonly Trial[]): number {
  return trials.reduce((sum, trial) => sum + trialLoadOf(trial), 0);
}

/** Returns a function that tells how many CPUs of the machine were busy since this call, on average. */
export function watchLoad(): () => number {
  const idleMs = () => cpus().reduce((sum, { times }) => sum + times.idle, 0);
  const startedAt = performance.now();
  const before = idleMs();
  return () => Math.max(0, cpus().length - (idleMs() - before) / (performance.now() - startedAt));
}

function trialLoadOf(trial: Trial): number {
  const { line, way, beside } = trial;
  const demands = worksOf(trial).map((work) => demandOf(work, line));
  const total = (rate: "packetsPerS" | "samplesPerS") => demands.reduce((sum, demand) => sum + demand[rate], 0);
  const packetsOf = (mbit: number) => (mbit * 1e6) / 8 / SEGMENT_BYTES;
  const downloadMbit = beside === "none" ? 0 : way === "cubic" ? cubicMbitOf(line) : line.downMbit;
  const packetsPerS = Math.min(packetsOf(line.downMbit), packetsOf(downloadMbit) + total("packetsPerS"));
  const load = costOf(packetsPerS, PACKETS) + costOf(total("samplesPerS"), ANSWERS);
  if (isPlain(way)) return load * PLAIN_SHARE;
  const repair =
    line.lossPercent === 0 ? 0 : REPAIR.processors + (REPAIR.perThousandAnswers * total("samplesPerS")) / 1000;
  return load + repair + (worksOf(trial).includes("call") ? TUNNEL_PROCESSORS : 0);
}

const costOf = (perS: number, { processors, growth }: typeof PACKETS): number => processors * (perS / 1000) ** growth;
