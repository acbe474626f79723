import type { ActivityReport } from "../../base/path-reports.ts";
import type { ActivityMeter } from "./activity-meter.ts";
import { type PathCheckers, PathChecks } from "./path-checks.ts";

/** Starts the checks of doubtful paths, and tells the agent what it need not watch itself. */
export class PathWatch {
  readonly #activity: ActivityMeter;
  readonly #checks: PathChecks;
  #revision = 0;

  constructor(activity: ActivityMeter, checkers: PathCheckers) {
    this.#activity = activity;
    this.#checks = new PathChecks(checkers);
  }

  get report(): Omit<ActivityReport, "dropped_values"> {
    const { idleIds, isSiteIdle } = this.#activity;
    return {
      peers: this.#checks.counts,
      idle_peer_ids: [...idleIds],
      ...(isSiteIdle ? { idle_revision: this.#revision } : {}),
    };
  }

  /** Call it after the plan or the kernel's state has been applied. */
  noteChange(): void {
    this.#revision += 1;
    this.#checks.keepOnly((peerId) => this.#activity.of(peerId) !== undefined);
  }

  /** Checks the path to a peer that is in the plan. */
  check(peerId: string | undefined, cause: "own_doubt" | "peer_asks" = "own_doubt"): void {
    if (peerId === undefined) return;
    this.#revision += 1;
    this.#checks.check(peerId, cause, performance.now());
  }
}
