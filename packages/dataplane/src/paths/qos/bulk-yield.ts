/**
 * Decides for which peers bulk data yields: the peers to which this host also sends a call or an interactive flow. A
 * worker cannot decide this alone, because the tunnel carries calls, and another worker may carry the interactive flow.
 */

import { BULK_YIELD_TIMING } from "../../base/timing/qos.ts";
import type { LinkSample } from "../../plan/contract/loss-repair.ts";
import type { ActivityMeter } from "../activity/activity-meter.ts";
import type { PathModel } from "../activity/path-model.ts";

type Sample = Pick<LinkSample, "fingerprint" | "carriesSmallFlows" | "isBacklogged">;

export class BulkYield {
  readonly #meter: Pick<ActivityMeter, "of" | "peerIdOf" | "refresh">;
  readonly #decidedAtByPath = new WeakMap<PathModel, number>();

  constructor(meter: Pick<ActivityMeter, "of" | "peerIdOf" | "refresh">) {
    this.#meter = meter;
  }

  /** Takes a worker's latest samples. Returns the certificate fingerprints of the peers whose bulk links must yield. */
  decide(samples: readonly Sample[], nowMs: number): string[] {
    const yielding: string[] = [];
    for (const { fingerprint, carriesSmallFlows, isBacklogged } of samples) {
      const path = this.#meter.of(this.#meter.peerIdOf(fingerprint));
      if (path === undefined || carriesSmallFlows || !isBacklogged) continue;
      if (nowMs - (this.#decidedAtByPath.get(path) ?? Number.NEGATIVE_INFINITY) < BULK_YIELD_TIMING.repeatEveryMs)
        continue;
      this.#meter.refresh(nowMs);
      if (!path.isInteractive(nowMs)) continue;
      this.#decidedAtByPath.set(path, nowMs);
      yielding.push(fingerprint);
    }
    return yielding;
  }
}
