import type { Random } from "@arctic/testkit/base/random.ts";

/** Fault injection for the simulated network and hosts. `FaultCounts` counts the faults that occurred. */
export interface FaultPlan {
  readonly delayMs: { readonly from: number; readonly to: number };
  /** Fraction of frames that are lost, from 0 to 1. */
  readonly loss: number;
  readonly duplication: number;
  /** Fraction of frames that take up to ten times the normal delay. */
  readonly lateness: number;
  /** Mean time between partitions of two random peers, in ms. 0 disables partitions. */
  readonly cutEveryMs: number;
  /** Mean time between restarts of a random peer, in ms. 0 disables restarts. */
  readonly restartEveryMs: number;
}

export const NO_FAULTS: FaultPlan = {
  delayMs: { from: 10, to: 50 },
  loss: 0,
  duplication: 0,
  lateness: 0,
  cutEveryMs: 0,
  restartEveryMs: 0,
};

export const CHAOS: FaultPlan = {
  delayMs: { from: 10, to: 50 },
  loss: 0.05,
  duplication: 0.05,
  lateness: 0.05,
  cutEveryMs: 4_000,
  restartEveryMs: 6_000,
};

export type Fault =
  | "loss"
  | "duplication"
  | "lateness"
  | "cut"
  | "one_way_cut"
  | "restart"
  | "old_disk"
  | "full_disk"
  | "skew"
  | "jump"
  | "clone"
  | "absence"
  | "options"
  | "attack";
export type FaultCounts = Record<Fault, number>;

export function noFaults(): FaultCounts {
  return {
    loss: 0,
    duplication: 0,
    lateness: 0,
    cut: 0,
    one_way_cut: 0,
    restart: 0,
    old_disk: 0,
    full_disk: 0,
    skew: 0,
    jump: 0,
    clone: 0,
    absence: 0,
    options: 0,
    attack: 0,
  };
}

/**
 * Returns the delay of each delivered copy of a frame, in ms, or an empty list if the frame is lost. Adds the faults
 * to `counts`.
 */
export function arrivalsOf(plan: FaultPlan, random: Random, counts: FaultCounts): number[] {
  if (random.next() < plan.loss) {
    counts.loss += 1;
    return [];
  }
  const isDuplicated = random.next() < plan.duplication;
  if (isDuplicated) counts.duplication += 1;
  return Array.from({ length: isDuplicated ? 2 : 1 }, () => {
    const delayMs = random.between(plan.delayMs.from, plan.delayMs.to);
    if (random.next() >= plan.lateness) return delayMs;
    counts.lateness += 1;
    return delayMs * random.between(1, 10);
  });
}
