import { SPARSE_PROBES_TIMING } from "../../base/timing/repair.ts";
import type { PathModel } from "../activity/path-model.ts";
import { TunnelLoss } from "./tunnel-loss.ts";

/**
 * Decides when to probe a metered path, on which probes only measure the tunnel's loss. They are routine probes of the
 * peer's budget. While the peer's count of received packets shows no deficit, few probes suffice. A deficit alone is not
 * a measurement, because GRO at the peer merges packets. So denser probes follow it. Pure.
 */

export class SparseProbes {
  readonly #activity: PathModel;
  readonly #deficit = new TunnelLoss();
  #sentAt = Number.NEGATIVE_INFINITY;
  #suspectedUntil = Number.NEGATIVE_INFINITY;

  constructor(activity: PathModel) {
    this.#activity = activity;
  }

  /** @param missing the packets that the tunnel had sent before a probe, minus the packets that the peer had received. */
  noteMissing(missing: number, now: number): void {
    if (this.#deficit.compare(missing)) this.#suspectedUntil = now + SPARSE_PROBES_TIMING.suspectedForMs;
  }

  /** When the next probe is due. Infinite if the tunnel is idle, or if the traffic has not earned a probe. */
  dueAt(now: number): number {
    if (!this.#activity.budget.hasRoutineProbe || !this.#activity.isBusy("tunnel", now))
      return Number.POSITIVE_INFINITY;
    return this.#sentAt + SPARSE_PROBES_TIMING.probeEveryMs[now < this.#suspectedUntil ? "suspected" : "clean"];
  }

  /** Returns whether to send a probe now, and charges for it. */
  take(now: number): boolean {
    if (now < this.dueAt(now)) return false;
    this.#activity.budget.spendRoutineProbe();
    this.#sentAt = now;
    return true;
  }
}
